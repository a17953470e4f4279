/** A popover with emoji: typing filters them, the arrow keys move in the grid, and Enter chooses. */
import { defined } from "chatcells/ui";
import { h } from "./dom.ts";
import { EMOJI } from "./emoji.ts";
import { showPopover } from "./menu.ts";
import { RECENT_EMOJI_KEY } from "./storage.ts";

/** As in the style sheet. One row is also as many as are remembered. */
const COLUMNS = 8;

interface Emoji {
  readonly sign: string;
  readonly name: string;
}

const GROUPS = Object.entries(EMOJI).map(([title, list]) => ({ title, all: list.split(",").map(parse) }));
const ALL = GROUPS.flatMap(({ all }) => all);

function parse(entry: string): Emoji {
  const [sign = "", ...words] = entry.trim().split(" ");
  return { sign, name: words.join(" ") };
}

export function openEmojiPicker(opener: HTMLElement, choose: (sign: string) => void): void {
  const field = h("input", { type: "text", placeholder: "Search emoji", "aria-label": "Search emoji", autocomplete: "off", oninput: () => fill() });
  const groups = h("div", { class: "emoji-groups" });
  const picker = h("div", { class: "menu emoji-picker", role: "dialog", "aria-label": "Emoji", popover: "auto" }, field, groups);
  const button = ({ sign, name }: Emoji): HTMLElement => {
    const onclick = (): void => {
      picker.hidePopover();
      remember(sign);
      choose(sign);
    };
    return h("button", { type: "button", tabindex: -1, "aria-label": name, title: name, onclick }, sign);
  };
  const fill = (): void => {
    const words = field.value.toLowerCase().split(/\s+/).filter(Boolean);
    const found = { title: "Results", all: ALL.filter(({ name }) => words.every((word) => name.includes(word))) };
    const shown = (words.length > 0 ? [found] : [{ title: "Recent", all: recent() }, ...GROUPS]).filter(({ all }) => all.length > 0);
    const group = ({ title, all }: typeof found): HTMLElement =>
      h("div", { role: "group", "aria-label": title }, h("p", { class: "hint", "aria-hidden": "true" }, title), ...all.map(button));
    groups.replaceChildren(...(shown.length > 0 ? shown.map(group) : [h("p", { class: "hint", role: "status" }, "No emoji found")]));
    groups.querySelector("button")?.setAttribute("tabindex", "0");
  };
  picker.addEventListener("keydown", (event) => move(event, field, [...groups.querySelectorAll("button")]));
  picker.addEventListener("focusout", (event) => event.relatedTarget && !picker.contains(event.relatedTarget as Node) && event.relatedTarget !== opener && picker.hidePopover());
  fill();
  showPopover(picker, opener);
  // On a phone, the field would open the keyboard over the emoji.
  (matchMedia("(hover: hover)").matches ? field : groups.querySelector("button"))?.focus();
}

function move(event: KeyboardEvent, field: HTMLInputElement, buttons: readonly HTMLButtonElement[]): void {
  const at = buttons.indexOf(event.target as HTMLButtonElement);
  if (at < 0) {
    if (event.key === "Enter") buttons[0]?.click();
    else if (event.key === "ArrowDown") buttons[0]?.focus();
    else return;
  } else {
    // A group's last row can be short, so the rows are found by position.
    const { offsetLeft: left, offsetTop: top } = defined(buttons[at]);
    const rowOf = (button: HTMLButtonElement | undefined): HTMLButtonElement | undefined =>
      buttons.filter((other) => other.offsetTop === button?.offsetTop && other.offsetLeft <= left).at(-1);
    const targets: Record<string, HTMLElement | undefined> = {
      ArrowLeft: buttons[at - 1],
      ArrowRight: buttons[at + 1],
      ArrowUp: rowOf(buttons.filter((other) => other.offsetTop < top).at(-1)) ?? field,
      ArrowDown: rowOf(buttons.find((other) => other.offsetTop > top)),
    };
    if (!(event.key in targets)) return;
    targets[event.key]?.focus();
  }
  event.preventDefault();
}

function recent(): Emoji[] {
  try {
    return (localStorage.getItem(RECENT_EMOJI_KEY) ?? "").split(" ").flatMap((sign) => ALL.filter((emoji) => emoji.sign === sign));
  } catch {
    // Storage is disabled.
    return [];
  }
}

function remember(sign: string): void {
  try {
    localStorage.setItem(RECENT_EMOJI_KEY, [...new Set([sign, ...recent().map((emoji) => emoji.sign)])].slice(0, COLUMNS).join(" "));
  } catch {
    // Storage is disabled or full. The picker works without this row.
  }
}
