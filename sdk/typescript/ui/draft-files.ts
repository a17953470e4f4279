/** The files of a draft: how one is prepared and checked when it is chosen, and how it is stored and found again after a restart. */
import { uuid } from "../client/uuid.ts";
import type { OutgoingFile } from "./album.ts";
import { fileName } from "./body.ts";
import type { UiStorage } from "./storage.ts";
import { UserError } from "./translate.ts";

/** A file that the user has chosen. `prepare` can strip its metadata and add a thumbnail. */
export interface ChosenFile {
  readonly name: string;
  readonly size: number;
  prepare(): Promise<OutgoingFile>;
}

/** It is being prepared while it has neither `file` nor `error`. */
export interface DraftFile {
  readonly key: string;
  readonly name: string;
  readonly size: number;
  readonly file?: OutgoingFile;
  /** Why it cannot be sent. `describeFileFailure` words it. */
  readonly error?: unknown;
}

export interface StoredFile extends Omit<OutgoingFile, "id" | "thumb"> {
  readonly key: string;
  readonly hasThumb: boolean;
}

export class FileSlot {
  value: DraftFile;
  /** It never rejects. */
  readonly ready: Promise<void>;
  readonly #storage: UiStorage;
  #stored: StoredFile | undefined;
  #saved: Promise<unknown> = Promise.resolve();

  /** `changed` is called after each step. */
  constructor(storage: UiStorage, source: ChosenFile | StoredFile, changed: () => void) {
    this.#storage = storage;
    this.value = { key: "key" in source ? source.key : uuid(Date.now()), name: fileName(source.name), size: source.size ?? 0 };
    if ("key" in source) this.#stored = source;
    const settle = (result: Partial<DraftFile>): void => {
      this.value = { ...this.value, ...result };
      changed();
    };
    const loading = "key" in source ? this.#load(source) : source.prepare().then((file) => this.#save(file, changed));
    this.ready = loading.then(
      (file) => settle({ file }),
      (error: unknown) => settle({ error }),
    );
  }

  /** What finds it again. `undefined` until the storage has its content. */
  get stored(): StoredFile | undefined {
    return this.#stored;
  }

  /** Removes it from the storage. */
  async discard(): Promise<void> {
    await this.ready;
    await this.#saved;
    await this.#write(undefined, undefined).catch((error) => console.warn("chatcells: failed to remove a draft's file:", error));
  }

  #save(file: OutgoingFile, changed: () => void): OutgoingFile {
    const { id, thumb, ...about } = file;
    const done = (): void => {
      this.#stored = { ...about, key: this.value.key, hasThumb: thumb !== undefined };
      changed();
    };
    // It can still be sent.
    this.#saved = this.#write(id, thumb).then(done, (error) => console.warn("chatcells: failed to store a draft's file:", error));
    return file;
  }

  async #load({ key, hasThumb, ...about }: StoredFile): Promise<OutgoingFile> {
    const [id, thumb] = await Promise.all([this.#storage.readFile(key, about.name), hasThumb ? this.#storage.readFile(`${key}.thumb`, "thumbnail") : undefined]);
    if (id === undefined) throw new UserError("The file is no longer on this device. Attach it again.");
    return { ...about, id, thumb };
  }

  async #write(file: Blob | undefined, thumb: Blob | undefined): Promise<void> {
    await Promise.all([this.#storage.writeFile(this.value.key, file), this.#storage.writeFile(`${this.value.key}.thumb`, thumb)]);
  }
}
