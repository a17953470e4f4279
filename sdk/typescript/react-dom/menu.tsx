/** Menus beside the button that opened them, for `show`: arrows move, Enter chooses, Escape and clicks elsewhere close. */
import { type ComponentProps, type KeyboardEvent, type ReactElement, useContext, useLayoutEffect, useRef } from "react";
import { createPortal } from "react-dom";
import type { Stop } from "../ui/index.ts";
import { LayerContext } from "./context.ts";
import { Button, Icon } from "./controls.tsx";

/** Between the menu and the window's edge, and between the menu and its button. */
const GAP_PX = 6;

export interface MenuItem {
  readonly label: string;
  /** A single sign whose meaning `label` gives. Such items stand in one row. */
  readonly sign?: string;
  readonly danger?: boolean;
  /** Of choices that exclude each other, whether this one is made. */
  readonly checked?: boolean;
  readonly choose: () => void;
}

/** `false` stands for an item that is not offered. */
export type MenuItems = readonly (MenuItem | false | undefined)[];

interface Anchored {
  readonly opener: HTMLElement;
  /** Subscribes to whatever makes it out of date. */
  readonly closeWhen?: ((close: () => void) => Stop) | undefined;
}

export function Menu({ label, items, ...anchored }: { label: string; items: MenuItems } & Anchored): ReactElement {
  const offered = items.filter((item) => !!item);
  const [signs, lines] = [offered.filter(({ sign }) => sign), offered.filter(({ sign }) => !sign)];
  // One that is named otherwise than its button must say what is chosen there.
  const hasTitle = anchored.opener.getAttribute("aria-label") !== label;
  return (
    <Popover role="menu" aria-label={label} onKeyDown={moveFocus} focus={['[aria-checked="true"]', "button"]} {...anchored}>
      {hasTitle && <p className="hint" aria-hidden="true" dir="auto">{label}</p>}
      {signs.length > 0 && <div className="signs" role="none">{signs.map(button)}</div>}
      {lines.map(button)}
    </Popover>
  );
}

/** `focus` has selectors, of which the first that matches gets the focus. */
export function Popover({ opener, closeWhen, focus, ...props }: Anchored & { focus: readonly string[] } & ComponentProps<"div">): ReactElement {
  const [remove, ref, first] = [useContext(LayerContext), useRef<HTMLDivElement>(null), useRef({ closeWhen, focus })];
  useLayoutEffect(() => {
    const [popover, { closeWhen, focus }] = [ref.current, first.current];
    if (!popover?.isConnected) return;
    opener.setAttribute("aria-expanded", "true");
    popover.showPopover();
    placeBeside(popover, opener.getBoundingClientRect());
    focus.flatMap((selector) => popover.querySelector<HTMLElement>(selector) ?? [])[0]?.focus();
    const stop = closeWhen?.(() => popover.hidePopover());
    return () => {
      stop?.();
      opener.removeAttribute("aria-expanded");
    };
  }, [opener, ref, first]);
  // In the same part of the page, where a screen reader finds it, and because all behind an open dialog is out of reach.
  const host = useRef(opener.closest("dialog, .split, .room, .side, .chatcells") ?? document.body);
  return createPortal(<div ref={ref} className="menu" popover="auto" onToggle={({ newState }) => newState === "closed" && remove()} {...props} />, host.current);
}

/** Closes the menu in which the event has happened. */
export function closePopover({ currentTarget }: { readonly currentTarget: Element }): void {
  currentTarget.closest<HTMLElement>("[popover]")?.hidePopover();
}

function button({ label, sign, danger, checked, choose }: MenuItem, index: number): ReactElement {
  const onClick: ComponentProps<"button">["onClick"] = (event) => {
    closePopover(event);
    choose();
  };
  return (
    <Button
      key={index} role={checked === undefined ? "menuitem" : "menuitemradio"} aria-checked={checked} aria-label={sign && label}
      tabIndex={-1} className={danger ? "danger" : undefined} onClick={onClick}
    >
      {sign ?? label}
      {checked && <Icon name="sent" />}
    </Button>
  );
}

function moveFocus(event: KeyboardEvent): void {
  const buttons = [...event.currentTarget.querySelectorAll("button")];
  const [at, next] = [buttons.indexOf(event.target as HTMLButtonElement), event.currentTarget.matches(":dir(rtl)") ? -1 : 1];
  const to = { ArrowDown: at + 1, ArrowRight: at + next, ArrowUp: at - 1, ArrowLeft: at - next, Home: 0, End: -1 }[event.key];
  if (event.key === "Tab") closePopover(event);
  if (to === undefined) return;
  event.preventDefault();
  buttons.at(to % buttons.length)?.focus();
}

/** Below the opener if there is room, else above; never past the window's edges. */
function placeBeside(menu: HTMLElement, opener: DOMRect): void {
  const { width, height } = menu.getBoundingClientRect();
  const below = opener.bottom + GAP_PX;
  const top = below + height + GAP_PX <= innerHeight ? below : opener.top - GAP_PX - height;
  menu.style.top = `${Math.max(GAP_PX, top)}px`;
  menu.style.left = `${Math.max(GAP_PX, Math.min(opener.left, innerWidth - width - GAP_PX))}px`;
}
