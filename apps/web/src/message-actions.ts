/** What a user can do with the messages of a conversation or a thread. */
import type { ChatClient, ClientMessage as Message } from "chatcells";
import { defined, isOwn, isReadable, otherOf, restrictionOf } from "chatcells/ui";
import { Attachments } from "./attachments.ts";
import type { Composer } from "./composer.ts";
import { openMessageMenu } from "./message-menu.ts";
import type { Surroundings } from "./message-view.ts";
import { attempt, notice } from "./notice.ts";

/** The view that shows the messages. */
export interface MessageHost {
  readonly composer: Composer;
  /** In a thread view, the `cseq` of its first message. */
  readonly thread?: number;
  find(cseq: number | undefined): Message | undefined;
  jumpTo(cseq: number): void;
  /** A thread view has none. */
  openThread?(cseq: number): void;
}

export class MessageActions implements Surroundings {
  readonly thread: number | undefined;
  readonly attachments: Attachments;
  readonly #chat: ChatClient;
  readonly #place: string;
  readonly #host: MessageHost;

  constructor(chat: ChatClient, place: string, host: MessageHost) {
    this.#chat = chat;
    this.#place = place;
    this.#host = host;
    this.thread = host.thread;
    this.attachments = new Attachments(chat, place);
  }

  get isGroup(): boolean {
    return otherOf(this.#chat, this.#place) === undefined;
  }

  get user(): string | undefined {
    return this.#chat.user;
  }

  close(): void {
    this.attachments.close();
  }

  find(cseq: number | undefined): Message | undefined {
    return this.#host.find(cseq);
  }

  /** The server finds a thread with its search. */
  replies({ replies = 0 }: Message): number {
    return this.#host.openThread && this.#chat.features.includes("search") ? replies : 0;
  }

  isPinned({ cseq }: Message): boolean {
    return cseq !== undefined && this.#chat.pinned(this.#place).includes(cseq);
  }

  openThread(cseq: number): void {
    this.#host.openThread?.(cseq);
  }

  jumpTo(cseq: number): void {
    this.#host.jumpTo(cseq);
  }

  openMenu(message: Message, opener: HTMLElement): void {
    openMessageMenu(this.#chat, this.#place, message, opener, { composer: this.#host.composer, around: this });
  }

  react(message: Message, sign: string, on: boolean): void {
    const restriction = restrictionOf(this.#chat, this.#place);
    if (restriction) notice(restriction);
    else void attempt(on ? "add the reaction" : "remove the reaction", this.#chat.react(this.#place, defined(message.cseq), sign, on));
  }

  retry(message: Message): void {
    void attempt("send the message", this.#chat.retry(this.#place, defined(message.mid)));
  }

  discard(message: Message): void {
    void attempt("discard the message", this.#chat.discard(this.#place, defined(message.mid)));
  }

  editLast(messages: readonly Message[]): void {
    const last = messages.filter((message) => isOwn(message, this.user) && message.cseq !== undefined && isReadable(message.body)).at(-1);
    if (last) this.#host.composer.edit(last);
  }
}
