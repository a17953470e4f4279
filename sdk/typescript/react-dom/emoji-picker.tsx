/** A popover with emoji, for `show`: typing filters them, the arrow keys move in the grid, and Enter chooses. */
import { type FocusEvent, type KeyboardEvent, type MouseEvent, type ReactElement, useState } from "react";
import { useModels } from "../react/index.ts";
import { defined } from "../ui/index.ts";
import { useUi } from "./context.ts";
import { Button, TextField } from "./controls.tsx";
import { EMOJI } from "./emoji.ts";
import { closePopover, Popover } from "./menu.tsx";

/** As in the style sheet. One row is also as many as are remembered. */
const COLUMNS = 8;
const RECENT_KEY = "emoji/";

interface Emoji {
  readonly sign: string;
  readonly name: string;
}

export function EmojiPicker({ opener, onChoose }: { opener: HTMLElement; onChoose: (sign: string) => void }): ReactElement {
  const [{ t }, { storage }, [query, setQuery]] = [useUi(), useModels(), useState("")];
  const groups = EMOJI.map(([title, list]) => ({ title: t(title), all: list.split(",").map(parse) }));
  const all = groups.flatMap(({ all }) => all);
  const recent = (storage.read(RECENT_KEY) ?? "").split(" ").flatMap((sign) => all.filter((emoji) => emoji.sign === sign));
  const words = query.toLowerCase().split(/\s+/).filter(Boolean);
  const found = { title: t("Results"), all: all.filter(({ name }) => words.every((word) => t(name).toLowerCase().includes(word))) };
  const shown = (words.length > 0 ? [found] : [{ title: t("Recent"), all: recent }, ...groups]).filter(({ all }) => all.length > 0);
  const choose = (event: MouseEvent, sign: string): void => {
    closePopover(event);
    storage.write(RECENT_KEY, [...new Set([sign, ...recent.map((emoji) => emoji.sign)])].slice(0, COLUMNS).join(" "));
    onChoose(sign);
  };
  const onBlur = (event: FocusEvent): void => void (event.relatedTarget && event.relatedTarget !== opener && !event.currentTarget.contains(event.relatedTarget) && closePopover(event));
  // On a phone, the field would open the keyboard over the emoji.
  const focus = [matchMedia("(hover: hover)").matches ? "input" : "button"];
  return (
    <Popover opener={opener} className="menu emoji-picker" role="dialog" aria-label={t("Emoji")} focus={focus} onKeyDown={move} onBlur={onBlur}>
      <TextField placeholder={t("Search emoji")} aria-label={t("Search emoji")} value={query} onChange={({ target }) => setQuery(target.value)} />
      <div className="emoji-groups">
        {shown.length === 0 && <p className="hint" role="status">{t("No emoji found")}</p>}
        {shown.map(({ title, all }, group) => (
          <fieldset key={title} aria-label={title}>
            <p className="hint" aria-hidden="true">{title}</p>
            {all.map(({ sign, name }, index) => (
              <Button key={sign} tabIndex={group + index === 0 ? 0 : -1} aria-label={t(name)} title={t(name)} onClick={(event) => choose(event, sign)}>{sign}</Button>
            ))}
          </fieldset>
        ))}
      </div>
    </Popover>
  );
}

function parse(entry: string): Emoji {
  const [sign = "", ...words] = entry.trim().split(" ");
  return { sign, name: words.join(" ") };
}

function move(event: KeyboardEvent): void {
  const buttons = [...event.currentTarget.querySelectorAll("button")];
  const at = buttons.indexOf(event.target as HTMLButtonElement);
  if (at < 0) {
    if (event.key === "Enter") buttons[0]?.click();
    else if (event.key === "ArrowDown") buttons[0]?.focus();
    else return;
  } else {
    // A group's last row can be short, so the rows are found by position.
    const [{ offsetLeft: left, offsetTop: top }, next] = [defined(buttons[at]), event.currentTarget.matches(":dir(rtl)") ? -1 : 1];
    const rowOf = (button: HTMLButtonElement | undefined): HTMLButtonElement | undefined =>
      buttons.filter((other) => other.offsetTop === button?.offsetTop && other.offsetLeft * next <= left * next).at(-1);
    const targets: Record<string, HTMLElement | null | undefined> = {
      ArrowLeft: buttons[at - next],
      ArrowRight: buttons[at + next],
      ArrowUp: rowOf(buttons.filter((other) => other.offsetTop < top).at(-1)) ?? event.currentTarget.querySelector("input"),
      ArrowDown: rowOf(buttons.find((other) => other.offsetTop > top)),
    };
    if (!(event.key in targets)) return;
    targets[event.key]?.focus();
  }
  event.preventDefault();
}
