/** A menu beside the button that opened it: arrows move, Enter chooses, Escape and clicks elsewhere close. */
import { h, icon } from "./dom.ts";

export interface Item {
  readonly label: string;
  /** Stands in one row with its like: a single sign whose meaning `label` says. */
  readonly sign?: string;
  readonly danger?: boolean;
  /** Of choices that exclude each other, whether this one is made. */
  readonly checked?: boolean;
  readonly choose: () => void;
}

/** Between menu and window edge, and menu and button. */
const GAP_PX = 6;

export function openMenu(label: string, opener: HTMLElement, items: readonly Item[]): HTMLElement {
  const menu = h("div", { class: "menu", role: "menu", "aria-label": label, popover: "auto" });
  const button = (item: Item): HTMLButtonElement =>
    h(
      "button",
      {
        type: "button",
        role: item.checked === undefined ? "menuitem" : "menuitemradio",
        "aria-checked": item.checked === undefined ? undefined : String(item.checked),
        tabindex: -1,
        class: item.danger ? "danger" : undefined,
        "aria-label": item.sign && item.label,
        onclick: () => {
          menu.hidePopover();
          item.choose();
        },
      },
      item.sign ?? item.label,
      item.checked === true && icon("sent"),
    );
  // One that is called otherwise than the button must say what is chosen there.
  if (opener.getAttribute("aria-label") !== label) menu.append(h("p", { class: "hint", "aria-hidden": "true", dir: "auto" }, label));
  const signs = items.filter((item) => item.sign);
  if (signs.length > 0) menu.append(h("div", { class: "signs", role: "none" }, ...signs.map(button)));
  menu.append(...items.filter((item) => !item.sign).map(button));

  menu.addEventListener("keydown", (event) => moveFocus(menu, event));
  showPopover(menu, opener);
  (menu.querySelector<HTMLElement>('[aria-checked="true"]') ?? menu.querySelector("button"))?.focus();
  return menu;
}

/** Shows `popover` beside `opener`, and removes it from the page when it closes. */
export function showPopover(popover: HTMLElement, opener: HTMLElement): void {
  popover.addEventListener("toggle", (event) => {
    if ((event as ToggleEvent).newState === "open") return;
    opener.removeAttribute("aria-expanded");
    popover.remove();
  });
  // In the same part of the page, as a screen reader finds it there, and all behind an open dialog is out of reach.
  (opener.closest("dialog, main, .side") ?? document.body).append(popover);
  opener.setAttribute("aria-expanded", "true");
  popover.showPopover();
  placeBeside(popover, opener.getBoundingClientRect());
}

function moveFocus(menu: HTMLElement, event: KeyboardEvent): void {
  const buttons = [...menu.querySelectorAll("button")];
  const at = buttons.indexOf(document.activeElement as HTMLButtonElement);
  const to = { ArrowDown: at + 1, ArrowRight: at + 1, ArrowUp: at - 1, ArrowLeft: at - 1, Home: 0, End: -1 }[event.key];
  if (event.key === "Tab") menu.hidePopover();
  if (to === undefined) return;
  event.preventDefault();
  // `at` of the last is followed by the first.
  buttons.at(to % buttons.length)?.focus();
}

/** Below the opener if there is room, else above; never past the window's edges. */
function placeBeside(menu: HTMLElement, opener: DOMRect): void {
  const { width, height } = menu.getBoundingClientRect();
  const below = opener.bottom + GAP_PX;
  const top = below + height + GAP_PX <= innerHeight ? below : opener.top - GAP_PX - height;
  const left = Math.min(opener.left, innerWidth - width - GAP_PX);
  menu.style.top = `${Math.max(GAP_PX, top)}px`;
  menu.style.left = `${Math.max(GAP_PX, left)}px`;
}
