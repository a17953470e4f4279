/** The files of messages: images and players inline, at their final size from the start, and all others as cards. */
import type { ChatClient, ClientMessage } from "chatcells";
import { type Attachment, attachmentsOf, fileSize, isImage, isVoice, keyOf, mediaKind, splitName } from "chatcells/ui";
import { h, icon, spoken } from "./dom.ts";
import { imageUrl, saveFile } from "./download.ts";
import { openLightbox } from "./lightbox.ts";
import { type MessageStore, storeOf } from "./message-store.ts";
import { uploadBar } from "./pending.ts";
import { Player } from "./player.ts";

/** Downloads must not be cached, so the elements are kept instead: more than a list shows at once. */
const KEPT_MAX = 300;
const WIDTH_MIN_PX = 200;
const WIDTH_MAX_PX = 360;
const HEIGHT_MAX_PX = 340;
/** Width by height. A taller or wider image is cropped, and complete in the large view. */
const RATIO_MIN = 0.6;
const RATIO_MAX = 3;
/** For an image whose sender gave no dimensions. */
const USUAL = { width: 800, height: 600 };

export interface ShownFiles {
  readonly elements: readonly HTMLElement[];
  /** Of the images and players, if there are any. */
  readonly widthPx: number | undefined;
}

/** Where the messages are kept current. */
type Source = Pick<MessageStore, "listen" | "readable">;

export class Attachments {
  readonly #chat: ChatClient;
  readonly #place: string;
  readonly #source: Source;
  readonly #kept = new Map<string, ShownFiles>();
  /** The `cseq` of each file's message. Elements are built while their message may still be in the outbox. */
  readonly #owners = new Map<string, number>();
  readonly #loaders = new WeakMap<Element, () => Promise<void>>();
  /** An image or a player is requested when it comes into view. */
  readonly #appearing = new IntersectionObserver((entries) => {
    for (const { target } of entries.filter((entry) => entry.isIntersecting)) {
      this.#appearing.unobserve(target);
      void this.#loaders.get(target)?.();
    }
  });

  constructor(chat: ChatClient, place: string, source: Source = storeOf(chat)) {
    this.#source = source;
    this.#chat = chat;
    this.#place = place;
  }

  /** Returns the same elements while a message's files stay the same. */
  show(message: ClientMessage): ShownFiles | undefined {
    const files = attachmentsOf(message.body);
    if (files.length === 0) return undefined;
    const key = JSON.stringify([keyOf(message), files]);
    if (message.cseq !== undefined) for (const { id } of files) this.#owners.set(id, message.cseq);
    const shown = this.#kept.get(key) ?? this.#withProgress(message, this.#build(files));
    this.#kept.delete(key);
    this.#kept.set(key, shown);
    const [oldest] = this.#kept;
    if (oldest && this.#kept.size > KEPT_MAX) {
      for (const element of select(oldest[1], ".photo, .player")) this.#appearing.unobserve(element);
      this.#kept.delete(oldest[0]);
    }
    return shown;
  }

  /** Shows an image large while its message has it, and saves any other file. */
  open(files: readonly Attachment[], file: Attachment): void {
    if (!isImage(file)) return void saveFile(this.#chat, this.#place, file);
    const images = files.filter(isImage);
    const dialog = openLightbox(this.#chat, this.#place, images, images.indexOf(file));
    const stop = this.#source.listen(() => {
      const cseq = this.#owners.get(file.id);
      const shown = cseq === undefined ? files : attachmentsOf(this.#source.readable(this.#place, cseq)?.body);
      if (images.some(({ id }) => !shown.some((other) => other.id === id))) dialog.close();
    });
    dialog.addEventListener("close", stop);
  }

  /** Requests the files again that failed to load, for example while the device was offline. */
  retry(): void {
    for (const element of [...this.#kept.values()].flatMap((shown) => select(shown, ".missing"))) this.#appearing.observe(element);
  }

  close(): void {
    this.#appearing.disconnect();
  }

  #withProgress({ mid, cseq }: ClientMessage, shown: ShownFiles): ShownFiles {
    return mid === undefined || cseq !== undefined ? shown : { ...shown, elements: [uploadBar(this.#chat, mid), ...shown.elements] };
  }

  #build(files: readonly Attachment[]): ShownFiles {
    const images = files.filter(isImage);
    const cards = files.filter((file) => !isImage(file)).map((file) => this.#playerOrCard(files, file));
    const [first] = images;
    if (first === undefined) return { elements: cards, widthPx: files.some(mediaKind) ? WIDTH_MAX_PX : undefined };
    const photos = h("div", { class: images.length > 1 ? "photos album" : "photos" }, ...images.map((file) => this.#photo(files, file)));
    if (images.length > 1) return { elements: [photos, ...cards], widthPx: WIDTH_MAX_PX };
    const { width, height } = first.width && first.height ? { width: first.width, height: first.height } : USUAL;
    const ratio = clamp(width / height, RATIO_MIN, RATIO_MAX);
    photos.style.setProperty("--ratio", String(ratio));
    return { elements: [photos, ...cards], widthPx: clamp(Math.min(width, HEIGHT_MAX_PX * ratio), WIDTH_MIN_PX, WIDTH_MAX_PX) };
  }

  #playerOrCard(files: readonly Attachment[], file: Attachment): HTMLElement {
    const kind = mediaKind(file);
    const download = card(file, () => this.open(files, file));
    if (kind === undefined || this.#chat.pendingFile(file.id)) return download;
    const player = new Player(kind, file, async () => (await this.#chat.download(this.#place, file.id)).url, download);
    player.element.classList.toggle("voice", isVoice(file));
    this.#loaders.set(player.element, () => player.load());
    this.#appearing.observe(player.element);
    return player.element;
  }

  #photo(files: readonly Attachment[], file: Attachment): HTMLElement {
    const image = h("img", { alt: "", onload: () => (photo.className = "photo loaded"), onerror: () => (photo.className = "photo missing") });
    const attributes = { type: "button", class: "photo", tabindex: -1, onclick: () => this.open(files, file) };
    const photo: HTMLElement = h("button", attributes, image, spoken(`Image ${file.name}`), h("span", { class: "hint" }, "Image not available"));
    this.#loaders.set(photo, async () => {
      try {
        image.src = await imageUrl(this.#chat, this.#place, file.thumb ?? file.id);
      } catch {
        photo.className = "photo missing";
      }
    });
    this.#appearing.observe(photo);
    return photo;
  }
}

function card({ name, size }: Attachment, onclick: () => void): HTMLElement {
  const extension = /\.([a-z0-9]{1,5})$/i.exec(name)?.[1]?.toUpperCase();
  const about = [size && fileSize(size), extension ?? "File"].filter(Boolean).join(" · ");
  return h(
    "button",
    { type: "button", class: "file", tabindex: -1, title: name, onclick },
    h("span", { class: "file-icon" }, icon("file")),
    h("span", { class: "title" }, spoken("Download "), h("b", { class: "file-name", dir: "auto" }, ...splitName(name).map((part) => h("span", {}, part))), h("span", {}, about)),
    icon("download"),
  );
}

function select({ elements }: ShownFiles, selector: string): Element[] {
  return elements.flatMap((element) => [element, ...element.querySelectorAll(selector)].filter((one) => one.matches(selector)));
}

function clamp(value: number, min: number, max: number): number {
  return Math.min(max, Math.max(min, value));
}
