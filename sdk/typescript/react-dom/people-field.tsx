/** A form field that collects several people. */
import { type ReactElement, useRef, useState } from "react";
import { usePeoplePicker } from "../react/index.ts";
import { causeOf, type Person } from "../ui/index.ts";
import { useChoices } from "./choices.tsx";
import { useUi } from "./context.ts";
import { IconButton, TextField } from "./controls.tsx";

export interface PeopleField {
  readonly element: ReactElement;
  /** The chosen users. `undefined`: the field holds a text that names no one for certain, and says so. */
  take(): string[] | undefined;
  clear(): void;
}

/** It does not offer the members of `group`. */
export function usePeopleField(label: string, group?: string): PeopleField {
  const [{ t }, [{ query, choices, exact, chosen }, picker]] = [useUi(), usePeoplePicker(group)];
  const [input, [problem, setProblem]] = [useRef<HTMLInputElement>(null), useState("")];
  const change = (work: () => void): void => {
    work();
    setProblem("");
    input.current?.focus();
  };
  const { list, aria, key } = useChoices(t("People"), query, choices, exact, (choice) => change(() => picker.add(choice)));
  const take = (): string[] | undefined => {
    try {
      return picker.take();
    } catch (error) {
      setProblem(causeOf(error, t));
      input.current?.focus();
      return undefined;
    }
  };
  const chip = ({ user, name: given }: Person): ReactElement => {
    const name = given === user ? user : `${given} (${user})`;
    return (
      <li key={user}>
        <span dir="auto">{name}</span>
        <IconButton icon="close" label={t("Remove {name}", { name })} onClick={() => change(() => picker.remove(user))} />
      </li>
    );
  };
  const element = (
    <div className="people-field">
      <TextField label={label} ref={input} placeholder={t("Name or user ID")} value={query} onChange={({ target }) => change(() => picker.setQuery(target.value))} onKeyDown={key} {...aria} />
      {list}
      <p className="danger hint" role="alert">{problem}</p>
      {chosen.length > 0 && <ul className="chosen" aria-label={t("Chosen people")}>{chosen.map(chip)}</ul>}
    </div>
  );
  const clear = (): void => {
    for (const { user } of picker.state.chosen) picker.remove(user);
  };
  return { element, take, clear };
}
