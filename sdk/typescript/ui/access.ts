/** Whether the user may write in a conversation that is being opened. It also fetches the conversation's notices, pins and members. */
import type { Connection, Refusal } from "../client/types.ts";
import { Model, type Stop } from "./model.ts";
import type { ChatModels } from "./models.ts";

export interface AccessState {
  /**
   * `member` also stands for "not known yet". `new`: a direct conversation with a key, before its first message. `out`: the server has said
   * that the user is not in it. It may be an open room.
   */
  readonly access: "member" | "new" | "out";
}

export class Access extends Model<AccessState> {
  readonly #models: ChatModels;
  readonly #place: string;
  #access: AccessState["access"] = "member";
  /** The latest request: over which connection, and the conversation's ID then, if it was listed. */
  #request: { readonly connection: Connection; readonly id: string | undefined } | undefined;

  constructor(models: ChatModels, place: string) {
    super();
    this.#models = models;
    this.#place = place;
  }

  protected compute(): AccessState {
    return { access: this.#access };
  }

  protected override start(): Stop[] {
    void this.#load();
    return [this.#models.chat.listen(() => void this.#load())];
  }

  /** The list has only its first pages, so only the server can say that the user is out. A snapshot drops the notices too. */
  async #load(): Promise<void> {
    const [{ chat }, place] = [this.#models, this.#place];
    const [{ connection }, { id, kind } = { id: undefined, kind: undefined }] = [chat, chat.conversation(place)];
    if (id !== undefined) this.#set("member");
    if (connection.state !== "live" || (this.#request?.connection === connection && this.#request.id === id)) return;
    const request = { connection, id };
    this.#request = request;
    // The user did not ask for these, so a failure is only logged. The next connection tries again.
    const warn = (error: unknown): void => console.warn("chatcells: failed to load the conversation:", error);
    if (id !== undefined && !id.startsWith("user:") && chat.features.includes("pins")) chat.pins(place).catch(warn);
    // Mentions need the members offline too. The client stores what the roster fetches.
    if (kind === "group" && !chat.knownMembers(place)) this.#models.roster(place).subscribe(() => {})();
    try {
      await chat.loadConversation(place);
    } catch (error) {
      const { code } = error as Partial<Refusal>;
      // A malformed ID gives 400. After any other failure the user may write, and learns then what became of it.
      if (code !== 404 && code !== 400) return warn(error);
      const isNew = code === 404 && (await Promise.allSettled([chat.loadOlder(place)]))[0].status === "fulfilled";
      if (this.#request === request && !place.startsWith("user:")) this.#set(isNew ? "new" : "out");
    }
  }

  #set(access: AccessState["access"]): void {
    this.#access = access;
    this.changed();
  }
}
