/** A list of messages in the DOM, for a conversation or a thread. A change touches only the rows that it concerns. */
import type { ClientMessage as Message } from "chatcells";
import { describeNotices, type Row } from "chatcells/ui";
import { h } from "./dom.ts";
import { onLongPress } from "./gestures.ts";
import { looksOf, showMessage, type Surroundings } from "./message-view.ts";
import { Roving } from "./roving.ts";
import { displayName } from "./profiles.ts";
import { dayName } from "./time.ts";

interface Shown {
  readonly element: HTMLLIElement;
  row?: Row;
  quoted?: Message | undefined;
  looks?: string;
}

export class MessageRows {
  readonly element: HTMLOListElement;
  readonly #around: Surroundings;
  readonly #shown = new Map<string, Shown>();
  readonly #roving: Roving;
  #rendered: readonly Row[] = [];

  constructor(label: string, around: Surroundings) {
    this.element = h("ol", { class: "messages", "aria-label": label });
    this.#around = around;
    this.#roving = new Roving(this.element, ".message");
    this.element.addEventListener("keydown", (event) => {
      const target = event.target as HTMLElement;
      if (event.key !== "Enter" || !target.matches(".message")) return;
      // Or the same key chooses the first thing in the menu.
      event.preventDefault();
      openMenu(target);
    });
    // Where nothing hovers, there is no button to be seen: a tap on the message does it.
    this.element.addEventListener("click", (event) => {
      const target = event.target as HTMLElement;
      if (matchMedia("(hover: none)").matches && target.closest(".bubble") && !target.closest("a, button, audio, video")) openMenu(target.closest(".message"));
    });
    // Links keep the browser's own menu, and a finger rests on a player to seek.
    onLongPress(this.element, (target) => (target.closest(".bubble") && !target.closest("a, audio, video") ? target.closest(".message") : null), openMenu);
    this.element.addEventListener("fullscreenchange", () => this.render(this.#rendered));
  }

  /** The shown messages with their rows, in no particular order. */
  messages(): { element: HTMLElement; message: Message }[] {
    return [...this.#shown.values()].flatMap(({ element, row }) => (row?.kind === "message" ? [{ element, message: row.message }] : []));
  }

  rowOf(cseq: number): HTMLElement | undefined {
    return this.messages().find(({ message }) => message.cseq === cseq)?.element;
  }

  /** Scrolls to a shown message, lets it flash, and focuses it. */
  point(cseq: number): void {
    const element = this.rowOf(cseq);
    element?.scrollIntoView({ block: "center" });
    element?.classList.add("found");
    setTimeout(() => element?.classList.remove("found"), 1_500);
    this.#roving.focus(element);
  }

  render(rows: readonly Row[]): void {
    this.#rendered = rows;
    this.element.classList.toggle("group", this.#around.isGroup);
    const wanted = new Set(rows.map((row) => row.key));
    for (const [key, { element }] of this.#shown) {
      if (wanted.has(key)) continue;
      element.remove();
      this.#shown.delete(key);
    }
    let next = this.element.firstElementChild;
    let last: Element | undefined;
    for (const row of rows) {
      const element = this.#renderRow(row);
      if (element === next) next = next.nextElementSibling;
      else this.element.insertBefore(element, next);
      if (row.kind === "message") last = element;
    }
    if (!this.element.contains(document.activeElement)) this.#roving.stopAt(last);
  }

  #renderRow(row: Row): HTMLLIElement {
    let shown = this.#shown.get(row.key);
    shown ??= { element: h("li", { tabindex: row.kind === "message" && -1 }) };
    this.#shown.set(row.key, shown);
    const { element, row: before } = shown;
    if (row.kind === "message") {
      // A redraw would end a video's full screen, so only an edit or a deletion causes one.
      if (before?.kind === "message" && before.message.rev === row.message.rev && element.contains(document.fullscreenElement)) return element;
      const quoted = this.#around.find(row.message.re);
      const same = before?.kind === "message" && before.message === row.message && before.first === row.first && before.last === row.last;
      const looks = looksOf(row.message, quoted, this.#around);
      if (!same || shown.quoted !== quoted || shown.looks !== looks) {
        const focused = element.contains(document.activeElement);
        showMessage(element, row, quoted, this.#around);
        if (focused) element.focus({ preventScroll: true });
      }
      shown.quoted = quoted;
      shown.looks = looks;
    } else if (before === undefined || (row.kind !== "day" && element.textContent !== this.#words(row))) {
      element.className = row.kind === "change" && row.notices[0]?.kind === "timer" ? "timer" : row.kind;
      element.replaceChildren(h("span", { dir: "auto" }, this.#words(row)));
    }
    shown.row = row;
    return element;
  }

  #words(row: Exclude<Row, { kind: "message" }>): string {
    if (row.kind === "new") return "New messages";
    return row.kind === "day" ? dayName(row.ts, Date.now()) : describeNotices(row.notices, this.#around.user, displayName);
  }
}

function openMenu(message: Element | null): void {
  if (!document.querySelector(".menu:popover-open")) message?.querySelector<HTMLElement>(".message-menu")?.click();
}
