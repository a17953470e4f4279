/** Every route of the server API as a method. Request and response fields have the API's names. */
import { randomUUIDv7 } from "node:crypto";
import { upload } from "./files.ts";
import { type Call, Http, type ServerOptions } from "./http.ts";
import type * as m from "./models.ts";
import type { CallOptions, WriteOptions } from "./models.ts";
import { MessageStream, placeholder } from "./stream.ts";

const PAGE_LEN_MAX = 100;
const PULL_WAIT_MAX_MS = 25_000;

type Path = Call["path"];

export class ServerClient {
  readonly #http: Http;

  constructor(options: ServerOptions) {
    this.#http = new Http(options);
  }

  /** Closes the connections. Idle ones do not keep a process alive. */
  close(): void {
    this.#http.close();
  }

  // Conversations

  /** Opens a direct conversation without a message. Each `key` gives the two users a separate one. A repeat changes nothing. */
  openDirect(user: string, other: string, { signal, key, data, tags, rules }: m.NewDirect & CallOptions = {}): Promise<{ conv: string }> {
    return this.#call("POST", ["directs"], { users: [user, other], key, data, tags, rules }, { signal });
  }

  createGroup(group: m.NewGroup, options?: WriteOptions): Promise<{ conv: string }> {
    return this.#once("POST", ["groups"], group, options);
  }

  /** Finds a group by the `key` that it was created with. */
  getGroup(key: string, options?: CallOptions): Promise<m.Conversation> {
    return this.#get(["groups", key], undefined, options);
  }

  getConversation(conv: string, options?: CallOptions): Promise<m.Conversation> {
    return this.#get(["conversations", conv], undefined, options);
  }

  /** Returns one page of the conversations with this tag, or of all, in no order. A page can be empty and still have a `next`. */
  findConversations(query?: m.TagFilter & m.PageQuery, options?: CallOptions): Promise<{ convs: m.Conversation[]; next: string | null }> {
    return this.#get(["conversations"], query, options);
  }

  async *iterFindConversations(filter?: m.TagFilter, options?: CallOptions): AsyncGenerator<m.Conversation, void> {
    for await (const { convs } of pages((page) => this.findConversations({ ...filter, ...page }, options))) yield* convs;
  }

  /** Changes the fields and rules that you pass. `data: null` removes the data, and `tags` replaces all. Only a group has a `name`. */
  async updateConversation(conv: string, fields: m.ConversationFields & { name?: string }, options?: WriteOptions): Promise<void> {
    await this.#once("PATCH", ["conversations", conv], fields, options);
  }

  /** Another name for `updateConversation`. */
  updateGroup(conv: string, fields: m.ConversationFields & { name?: string }, options?: WriteOptions): Promise<void> {
    return this.updateConversation(conv, fields, options);
  }

  /** Replaces all tags of a group or a direct conversation. Its members can see them. */
  setTags(conv: string, tags: readonly string[], options?: WriteOptions): Promise<void> {
    return this.updateConversation(conv, { tags }, options);
  }

  /** Removes all members and messages. The group's key stays taken. */
  async deleteGroup(conv: string, options?: CallOptions): Promise<void> {
    await this.#http.json({ method: "DELETE", path: ["conversations", conv], signal: options?.signal, removes: true });
  }

  listMembers(conv: string, query?: m.PageQuery, options?: CallOptions): Promise<{ members: m.Member[]; next: string | null }> {
    return this.#get(["conversations", conv, "members"], query, options);
  }

  async *iterMembers(conv: string, options?: CallOptions): AsyncGenerator<m.Member, void> {
    for await (const { members } of pages((query) => this.listMembers(conv, query, options))) yield* members;
  }

  addMembers(conv: string, users: readonly string[], options?: WriteOptions): Promise<void> {
    return this.#changeMembers(conv, { op: "add", users }, options);
  }

  removeMembers(conv: string, users: readonly string[], options?: WriteOptions): Promise<void> {
    return this.#changeMembers(conv, { op: "remove", users }, options);
  }

  setRole(conv: string, user: string, role: m.Role, options?: WriteOptions): Promise<void> {
    return this.#changeMembers(conv, { op: "role", users: [user], role }, options);
  }

  /** Leaves a group as this user. */
  leave(conv: string, user: string, options?: WriteOptions): Promise<void> {
    return this.#changeMembers(conv, { op: "leave", users: [user] }, options);
  }

  // Messages

  send(message: m.NewMessage, options?: WriteOptions): Promise<m.Sent> {
    return this.#once("POST", ["messages"], message, options);
  }

  /** Sends a placeholder, whose `text` the result writes piece by piece. `signal` applies to its writes too. */
  async openStream({ body: given, ...fields }: m.NewStream, options?: WriteOptions): Promise<MessageStream> {
    const body = placeholder(given);
    return new MessageStream(this, await this.send({ ...fields, body, stream: true }, options), body, options?.signal);
  }

  /** Adds to a streaming message, after `at` bytes of UTF-8. A gap throws a `Conflict` whose `problem` has the expected `at`. */
  sendDelta(conv: string, cseq: number, delta: { at: number; text: string }, options?: CallOptions): Promise<{ at: number }> {
    return this.#call("POST", message(conv, cseq, "deltas"), delta, options);
  }

  /** Annotates a message without editing it. `null` removes the annotation. Another revision than `rev` throws a `Conflict`. */
  setMeta(conv: string, cseq: number, meta: unknown, { rev, signal }: CallOptions & { rev?: number } = {}): Promise<{ rev: number }> {
    return this.#call("PUT", message(conv, cseq, "meta"), { meta, rev }, { signal });
  }

  /** Sends data to the connected members and viewers, without storing it. A retry can deliver it twice. */
  async sendSignal(conv: string, from: string, data: unknown, options?: CallOptions): Promise<void> {
    await this.#call("POST", ["conversations", conv, "signals"], { from, data }, options);
  }

  /** Returns one page in ascending order. */
  listMessages(conv: string, query?: m.MessageQuery, options?: CallOptions): Promise<m.MessagePage> {
    return this.#get(["conversations", conv, "messages"], query, options);
  }

  /** Yields the retained messages after this `cseq`, oldest first. */
  async *iterMessages(conv: string, { after = 0 }: { after?: number } = {}, options?: CallOptions): AsyncGenerator<m.Message, void> {
    for (let position: number | undefined = after; position !== undefined; ) {
      const { msgs, more }: m.MessagePage = await this.listMessages(conv, { after: position, limit: PAGE_LEN_MAX }, options);
      position = more ? msgs.at(-1)?.cseq : undefined;
      yield* msgs;
    }
  }

  getMessage(conv: string, cseq: number, options?: CallOptions): Promise<m.Message> {
    return this.#get(message(conv, cseq), undefined, options);
  }

  editMessage(conv: string, cseq: number, body: unknown, options?: WriteOptions): Promise<{ rev: number }> {
    return this.#once("PATCH", message(conv, cseq), { body }, options);
  }

  deleteMessage(conv: string, cseq: number, options?: CallOptions): Promise<{ rev: number }> {
    return this.#call("DELETE", message(conv, cseq), undefined, options);
  }

  addReaction(conv: string, cseq: number, key: string, user: string, options?: CallOptions): Promise<{ rev: number }> {
    return this.#call("PUT", message(conv, cseq, "reactions", key, user), undefined, options);
  }

  removeReaction(conv: string, cseq: number, key: string, user: string, options?: CallOptions): Promise<{ rev: number }> {
    return this.#call("DELETE", message(conv, cseq, "reactions", key, user), undefined, options);
  }

  async pin(conv: string, cseq: number, options?: CallOptions): Promise<void> {
    await this.#call("PUT", message(conv, cseq, "pin"), undefined, options);
  }

  async unpin(conv: string, cseq: number, options?: CallOptions): Promise<void> {
    await this.#call("DELETE", message(conv, cseq, "pin"), undefined, options);
  }

  listPins(conv: string, options?: CallOptions): Promise<{ pins: number[] }> {
    return this.#get(["conversations", conv, "pins"], undefined, options);
  }

  async markRead(conv: string, user: string, upto: number, options?: CallOptions): Promise<void> {
    await this.#call("PUT", ["conversations", conv, "read", user], { upto }, options);
  }

  /** Returns one page of the members who have read this message. */
  listReceipts(conv: string, cseq: number, query?: m.PageQuery, options?: CallOptions): Promise<{ conv: string; receipts: m.Receipt[]; next: string | null }> {
    return this.#get(["conversations", conv, "receipts"], { cseq, ...query }, options);
  }

  async *iterReceipts(conv: string, cseq: number, options?: CallOptions): AsyncGenerator<m.Receipt, void> {
    for await (const { receipts } of pages((page) => this.listReceipts(conv, cseq, page, options))) yield* receipts;
  }

  importMessages(batch: m.ImportBatch, options?: CallOptions): Promise<{ conv: string; head: number; dup?: true }> {
    return this.#call("POST", ["imports"], batch, options);
  }

  // Files

  /** Reserves a file and streams its bytes. Pass the result's `file` to `send`. See `putFile` for `content` and `size`. */
  async uploadFile({ content, size, ...file }: m.FileUpload, options?: CallOptions): Promise<m.Attachment> {
    const bytes = upload(content, size);
    const { conv, url } = await this.reserveFile({ ...file, size: bytes.size }, { signal: options?.signal });
    const uploaded = await this.#http.json<m.Uploaded>({ method: "PUT", path: url, upload: bytes, signal: options?.signal });
    return { ...uploaded, conv, name: file.name };
  }

  /** The result's `url` accepts the bytes for 15 minutes, without a key. */
  reserveFile(file: m.NewFile, options?: WriteOptions): Promise<m.Reservation> {
    return this.#once("POST", ["files"], file, options);
  }

  /** Streams bytes to a reservation's `url`. Content that is not a `Uint8Array` or a `Blob` needs `size`, and is not retried. */
  async putFile(url: string, content: m.FileContent, { size, signal }: CallOptions & { size?: number } = {}): Promise<m.Uploaded> {
    return this.#http.json({ method: "PUT", path: url, upload: upload(content, size), signal });
  }

  /** Describes a file. Its `url` serves the bytes without a key, for five minutes, or six hours for audio and video. */
  getFile(conv: string, file: string, options?: CallOptions): Promise<m.FileLink> {
    return this.#get(["conversations", conv, "files", file], undefined, options);
  }

  /** Streams a file from the offset `start`. It throws a `TransportError` if the download breaks off; continue with `start`. */
  async *downloadFile(conv: string, file: string, { start = 0, signal }: CallOptions & { start?: number } = {}): AsyncGenerator<Uint8Array, void> {
    const { url, size } = await this.getFile(conv, file, { signal });
    if (!(Number.isInteger(start) && start >= 0 && start < size)) throw new RangeError(`start must be at least 0 and less than the file's size of ${size}`);
    yield* this.#http.bytes({ method: "GET", path: url, start, signal });
  }

  // Search

  /** Returns one page of the messages that match all filters, newest first. A page can be empty and still have a `next`. */
  searchConversation(conv: string, query: m.ConversationFilters & m.PageQuery, options?: CallOptions): Promise<m.SearchPage> {
    return this.#get(["conversations", conv, "search"], query, options);
  }

  async *iterSearchConversation(conv: string, filters: m.ConversationFilters, options?: m.SearchOptions): AsyncGenerator<m.Message, void> {
    yield* matches((page) => this.searchConversation(conv, { ...filters, ...page }, options), options);
  }

  /** Like `searchConversation`, over the messages that this user can see, one conversation after the other. */
  searchUser(user: string, query: m.SearchFilters & m.PageQuery, options?: CallOptions): Promise<m.SearchPage> {
    return this.#get(["users", user, "search"], query, options);
  }

  async *iterSearchUser(user: string, filters: m.SearchFilters, options?: m.SearchOptions): AsyncGenerator<m.Message, void> {
    yield* matches((page) => this.searchUser(user, { ...filters, ...page }, options), options);
  }

  // Users

  /** Replaces all three fields. Every signed-in user can read them. */
  setProfile(user: string, fields: m.ProfileFields, options?: CallOptions): Promise<m.Profile> {
    return this.#call("PUT", ["users", user, "profile"], fields, options);
  }

  getProfile(user: string, options?: CallOptions): Promise<m.Profile> {
    return this.#get(["users", user, "profile"], undefined, options);
  }

  /** Like `setProfile`, for 1 to 100 users. The result has the same order. */
  setProfiles(profiles: readonly m.NewProfile[], options?: CallOptions): Promise<{ profiles: m.Profile[] }> {
    return this.#call("PUT", ["profiles"], { profiles }, options);
  }

  /** Returns the profiles of 1 to 100 users, in the same order. */
  getProfiles(users: readonly string[], options?: CallOptions): Promise<{ profiles: m.Profile[] }> {
    return this.#get(["profiles"], { user: users }, options);
  }

  /** Returns one page of the user's conversations that match all filters. */
  listConversations(user: string, query?: m.ListFilters & m.PageQuery, options?: CallOptions): Promise<m.ConversationPage> {
    return this.#get(["users", user, "conversations"], query, options);
  }

  async *iterConversations(user: string, { signal, ...filters }: m.ListFilters & CallOptions = {}): AsyncGenerator<m.UserConversation, void> {
    for await (const { convs } of pages((page) => this.listConversations(user, { ...filters, ...page }, { signal }))) yield* convs;
  }

  /** Returns one page of the users whom this user has blocked. */
  listBlocks(user: string, query?: m.PageQuery, options?: CallOptions): Promise<{ users: string[]; next: string | null }> {
    return this.#get(["users", user, "blocks"], query, options);
  }

  async *iterBlocks(user: string, options?: CallOptions): AsyncGenerator<string, void> {
    for await (const { users } of pages((page) => this.listBlocks(user, page, options))) yield* users;
  }

  getUnread(user: string, options?: CallOptions): Promise<{ unread: number }> {
    return this.#get(["users", user, "unread"], undefined, options);
  }

  /** Asks the cluster for a user token. `signToken` makes one without a request. */
  createToken(user: string, request: { ttl_ms?: number } = {}, options?: CallOptions): Promise<{ tok: string; exp: number }> {
    return this.#call("POST", ["users", user, "tokens"], request, options);
  }

  revokeTokens(user: string, request: { dev?: string } = {}, options?: CallOptions): Promise<{ valid_from: number }> {
    return this.#call("POST", ["users", user, "revocations"], request, options);
  }

  /** Streams the records of a user's export. It throws a `TransportError` if the export breaks off; start again in that case. */
  exportUser(user: string, options?: CallOptions): AsyncGenerator<Record<string, unknown>, void> {
    return this.#http.lines({ method: "GET", path: ["users", user, "export"], signal: options?.signal });
  }

  /** Starts an erasure. `getErasure` reports its state. */
  eraseUser(user: string, options?: CallOptions): Promise<m.Erasure> {
    return this.#call("POST", ["users", user, "erasure"], undefined, options);
  }

  getErasure(user: string, options?: CallOptions): Promise<m.Erasure> {
    return this.#get(["users", user, "erasure"], undefined, options);
  }

  // Moderation

  /** Replaces both restrictions. They apply to clients, not to the backend. */
  async setRestrictions(conv: string, restrictions: { frozen?: boolean; silenced?: readonly string[] }, options?: CallOptions): Promise<void> {
    await this.#call("PUT", ["conversations", conv, "restrictions"], restrictions, options);
  }

  /** Silences one user, until this time in Unix milliseconds or indefinitely. `setRestrictions` does not change it. */
  async silence(conv: string, user: string, request: { until?: number } = {}, options?: CallOptions): Promise<void> {
    await this.#call("PUT", ["conversations", conv, "silenced", user], request, options);
  }

  async unsilence(conv: string, user: string, options?: CallOptions): Promise<void> {
    await this.#call("DELETE", ["conversations", conv, "silenced", user], undefined, options);
  }

  /** Ends the user's connections and refuses new ones, until this time in Unix milliseconds or indefinitely. */
  async ban(user: string, request: { until?: number } = {}, options?: CallOptions): Promise<void> {
    await this.#call("PUT", ["users", user, "ban"], request, options);
  }

  getBan(user: string, options?: CallOptions): Promise<{ banned: boolean; until?: number }> {
    return this.#get(["users", user, "ban"], undefined, options);
  }

  async unban(user: string, options?: CallOptions): Promise<void> {
    await this.#call("DELETE", ["users", user, "ban"], undefined, options);
  }

  /** Returns one page of the bans, in no order. A page can be empty and still have a `next`. */
  listBans(query?: m.PageQuery, options?: CallOptions): Promise<{ bans: m.Ban[]; next: string | null }> {
    return this.#get(["bans"], query, options);
  }

  async *iterBans(options?: CallOptions): AsyncGenerator<m.Ban, void> {
    for await (const { bans } of pages((page) => this.listBans(page, options))) yield* bans;
  }

  /** Returns one page of the reports, in no order. A page can be empty and still have a `next`. */
  listReports(query?: m.ReportFilter & m.PageQuery, options?: CallOptions): Promise<{ reports: m.Report[]; next: string | null }> {
    return this.#get(["reports"], query, options);
  }

  async *iterReports(filter?: m.ReportFilter, options?: CallOptions): AsyncGenerator<m.Report, void> {
    for await (const { reports } of pages((page) => this.listReports({ ...filter, ...page }, options))) yield* reports;
  }

  /** Closes the report with this `id`. Its evidence is removed 30 days later. */
  async resolveReport(report: string, request: { note?: string } = {}, options?: CallOptions): Promise<void> {
    await this.#call("POST", ["reports", report, "resolution"], request, options);
  }

  /** Streams one of a report's `files`, even if the message has been deleted. It throws a `TransportError` if that breaks off. */
  downloadReportFile(report: string, file: string, options?: CallOptions): AsyncGenerator<Uint8Array, void> {
    return this.#http.bytes({ method: "GET", path: ["reports", report, "files", file], start: 0, signal: options?.signal });
  }

  // Cells

  /** Returns the load and fullness of each cell. */
  listCells(options?: CallOptions): Promise<{ cells: m.Cell[] }> {
    return this.#get(["cells"], undefined, options);
  }

  // Events

  listSubscriptions(options?: CallOptions): Promise<{ subscriptions: m.Subscription[] }> {
    return this.#get(["subscriptions"], undefined, options);
  }

  pull(name: string, request: m.PullRequest = {}, options?: CallOptions): Promise<{ events: m.ChatEvent[]; ack?: string }> {
    return this.#http.json({ method: "POST", path: ["subscriptions", name, "pull"], body: request, signal: options?.signal, waitMs: request.wait_ms });
  }

  async ack(name: string, ack: string, options?: CallOptions): Promise<void> {
    await this.#call("POST", ["subscriptions", name, "ack"], { ack }, options);
  }

  /**
   * Yields the events of a pull subscription, without end. A batch is acknowledged when your loop asks for the event after its last one.
   * If the loop ends earlier, the whole batch comes again.
   */
  async *consume(name: string, request: Omit<m.PullRequest, "wait_ms"> = {}, options?: CallOptions): AsyncGenerator<m.ChatEvent, void> {
    for (;;) {
      const { events, ack } = await this.pull(name, { ...request, wait_ms: PULL_WAIT_MAX_MS }, options);
      yield* events;
      if (ack !== undefined) await this.ack(name, ack, options);
    }
  }

  listEvents(conv: string, query?: { since?: number; limit?: number }, options?: CallOptions): Promise<{ events: m.ChatEvent[]; eseq: number; more: boolean }> {
    return this.#get(["conversations", conv, "events"], query, options);
  }

  /** Replays the retained events after this `eseq`. */
  async *iterEvents(conv: string, { since = 0 }: { since?: number } = {}, options?: CallOptions): AsyncGenerator<m.ChatEvent, void> {
    for (let page = { eseq: since, more: true, events: [] as m.ChatEvent[] }; page.more; ) {
      page = await this.listEvents(conv, { since: page.eseq, limit: PAGE_LEN_MAX }, options);
      yield* page.events;
    }
  }

  #get<T>(path: Path, query: object | undefined, options: CallOptions | undefined): Promise<T> {
    return this.#http.json({ method: "GET", path, query, signal: options?.signal });
  }

  #call<T>(method: string, path: Path, body: object | undefined, options: CallOptions | undefined): Promise<T> {
    return this.#http.json({ method, path, body, signal: options?.signal });
  }

  /** A call that is harmless to repeat only with an idempotency key. */
  #once<T>(method: string, path: Path, body: object, { signal, idempotencyKey = randomUUIDv7() }: WriteOptions = {}): Promise<T> {
    return this.#http.json({ method, path, body, signal, idempotencyKey });
  }

  async #changeMembers(conv: string, change: object, options: WriteOptions | undefined): Promise<void> {
    await this.#once("POST", ["conversations", conv, "members"], change, options);
  }
}

function message(conv: string, cseq: number, ...rest: string[]): Path {
  return ["conversations", conv, "messages", cseq, ...rest];
}

/** Only a `next` of null ends a list. A page can be empty. */
async function* pages<Page extends { next: string | null }>(request: (query: m.PageQuery) => Promise<Page>): AsyncGenerator<Page, void> {
  for (let cursor: string | null | undefined; cursor !== null; ) {
    const page = await request({ cursor, limit: PAGE_LEN_MAX });
    yield page;
    cursor = page.next ?? null;
  }
}

async function* matches(request: (query: m.PageQuery) => Promise<m.SearchPage>, options: m.SearchOptions | undefined): AsyncGenerator<m.Message, void> {
  for await (const { msgs, incomplete } of pages(request)) {
    if (incomplete) options?.onIncomplete?.();
    yield* msgs;
  }
}
