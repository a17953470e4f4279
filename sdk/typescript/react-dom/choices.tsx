/** The list of people that belongs to a text field, which keeps the focus. */
import { type ComponentProps, type KeyboardEvent, type ReactNode, useId, useState } from "react";
import type { Choice } from "../ui/index.ts";
import { PersonLine } from "./people.tsx";

export interface Choices {
  readonly list: ReactNode;
  /** For the field. */
  readonly aria: Pick<ComponentProps<"input">, "aria-autocomplete" | "aria-controls" | "aria-activedescendant">;
  /** True: the key has moved in the list, or made a choice. */
  key(event: KeyboardEvent): boolean;
}

/** Enter takes the user `preferred`, unless the arrow keys have chosen another one for the same `query`. */
export function useChoices(label: string, query: string, choices: readonly Choice[], preferred: string | undefined, choose: (choice: Choice) => void): Choices {
  const [id, [moved, setMoved]] = [useId(), useState<{ query: string; user: string | undefined }>()];
  if (moved && (moved.query !== query || !choices.some(({ user }) => user === moved.user))) setMoved(undefined);
  const index = choices.findIndex(({ user }) => user === (moved?.user ?? preferred));
  const key = (event: KeyboardEvent): boolean => {
    const active = choices[index];
    if (event.nativeEvent.isComposing || event.shiftKey || choices.length === 0) return false;
    if (event.key === "ArrowDown" || event.key === "ArrowUp") setMoved({ query, user: choices.at(event.key === "ArrowDown" ? (index + 1) % choices.length : Math.max(0, index) - 1)?.user });
    else if (active && (event.key === "Enter" || event.key === "Tab")) choose(active);
    else return false;
    event.preventDefault();
    return true;
  };
  const reveal = (option: Element | null): void => option?.scrollIntoView({ block: "nearest" });
  // Without the default of `mousedown`, the field keeps the focus, and a phone its keyboard.
  const list = (
    <div className="completions" role="listbox" aria-label={label} id={id} hidden={choices.length === 0} onMouseDown={(event) => event.preventDefault()}>
      {choices.map((choice, at) => (
        // biome-ignore lint/a11y/useKeyWithClickEvents: the field handles the keys
        <div key={choice.user} ref={moved && at === index ? reveal : undefined} role="option" tabIndex={-1} id={`${id}-${at}`} aria-selected={at === index} onClick={() => choose(choice)}>
          <PersonLine person={choice} />
        </div>
      ))}
    </div>
  );
  return { list, key, aria: { "aria-autocomplete": "list", "aria-controls": id, "aria-activedescendant": index < 0 ? undefined : `${id}-${index}` } };
}
