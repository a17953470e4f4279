/** Icons, and the small elements that all components use. */
import { type ComponentProps, type MouseEvent, type ReactElement, type ReactNode, useState } from "react";
import { useUi } from "./context.ts";

/** On a grid of 24 by 24, drawn as lines. */
const ICONS = {
  attach: "M20 11.5l-7.8 7.8a5 5 0 0 1-7.1-7.1l8.1-8.1a3.3 3.3 0 0 1 4.7 4.7l-8 8a1.7 1.7 0 0 1-2.4-2.4L15 7",
  back: "M15 5l-7 7 7 7",
  close: "M6 6l12 12M18 6L6 18",
  down: "M6 9l6 6 6-6",
  download: "M12 4v11M7 10.5l5 5 5-5M5 20h14",
  emoji: "M12 21a9 9 0 1 0 0-18 9 9 0 0 0 0 18zM8.5 14.2a4.2 4.2 0 0 0 7 0M9 9.5v.8M15 9.5v.8",
  file: "M13.5 3H7a1.5 1.5 0 0 0-1.5 1.5v15A1.5 1.5 0 0 0 7 21h10a1.5 1.5 0 0 0 1.5-1.5V8zM13.5 3v5h5M9 13h6M9 16.5h4",
  group: "M9 11a3.5 3.5 0 1 0 0-7 3.5 3.5 0 0 0 0 7zM2.5 20c0-3.6 2.9-6 6.5-6s6.5 2.4 6.5 6M16 4.3a3.5 3.5 0 0 1 0 6.4M18 14.6c2.2.9 3.5 2.9 3.5 5.4",
  muted: "M6.5 15.5V11a5.5 5.5 0 0 1 9-4.2M17.5 10v5.5l1.5 2H8M10 20.5a2.2 2.2 0 0 0 4 0M4 4l16 16",
  microphone: "M12 15a3 3 0 0 0 3-3V6a3 3 0 0 0-6 0v6a3 3 0 0 0 3 3zM6 11.5a6 6 0 0 0 12 0M12 17.5V21",
  more: "M5 12h.01M12 12h.01M19 12h.01",
  newGroup: "M9 11a3.5 3.5 0 1 0 0-7 3.5 3.5 0 0 0 0 7zM2.5 20c0-3.6 2.9-6 6.5-6s6.5 2.4 6.5 6M19 7v6M16 10h6",
  next: "M9 5l7 7-7 7",
  pin: "M8 4h8M9.5 4v6L6 15h12l-3.5-5V4M12 15v6",
  plus: "M12 5v14M5 12h14",
  search: "M11 18a7 7 0 1 0 0-14 7 7 0 0 0 0 14zM16 16l4.5 4.5",
  send: "M12 19V5M6 11l6-6 6 6",
  stop: "M7 7h10v10H7z",
  thread: "M5 4.5h14A1.5 1.5 0 0 1 20.5 6v9a1.5 1.5 0 0 1-1.5 1.5h-8L7 20v-3.5H5A1.5 1.5 0 0 1 3.5 15V6A1.5 1.5 0 0 1 5 4.5z",
  up: "M6 15l6-6 6 6",
  // How far a message has got.
  sending: "M12 21a9 9 0 1 0 0-18 9 9 0 0 0 0 18zM12 7v5l3 2",
  sent: "M5 13l4.5 4.5L19 7.5",
  delivered: "M1.5 13l4.5 4.5L15.5 7.5M11 16l1.5 1.5L22 7.5",
  read: "M1.5 13l4.5 4.5L15.5 7.5M11 16l1.5 1.5L22 7.5",
  failed: "M12 21a9 9 0 1 0 0-18 9 9 0 0 0 0 18zM12 7.5v5M12 16h.01",
} as const;

export type IconName = keyof typeof ICONS;

/** Decoration: what it means must also be said in words. */
export function Icon({ name }: { name: IconName }): ReactElement {
  return (
    <svg viewBox="0 0 24 24" className={`icon icon-${name}`} aria-hidden="true">
      <path d={ICONS[name]} />
    </svg>
  );
}

export function Button(props: ComponentProps<"button">): ReactElement {
  return <button type="button" {...props} />;
}

/** A button that shows only an icon, and says in words what it does. */
export function IconButton({ icon, label, ...props }: { icon: IconName; label: string } & ComponentProps<"button">): ReactElement {
  return (
    <button type="button" className="icon-button" aria-label={label} title={label} {...props}>
      <Icon name={icon} />
    </button>
  );
}

/** For screen readers only. */
export function Spoken({ children }: { children: ReactNode }): ReactElement {
  return <span className="spoken">{children}</span>;
}

/** An icon with its meaning. */
export function Mark({ icon, label }: { icon: IconName; label: string }): ReactElement {
  return (
    <span className="state" title={label}>
      <Icon name={icon} />
      <Spoken>{label}</Spoken>
    </span>
  );
}

export function Heading({ title, children }: { title?: string | undefined; children: ReactNode }): ReactElement {
  const Tag = useUi().isPage ? "h1" : "h2";
  return <Tag dir="auto" title={title}>{children}</Tag>;
}

/** The part beside the list. */
export function Main(props: ComponentProps<"section">): ReactElement {
  const Tag = useUi().isPage ? "main" : "section";
  return <Tag {...props} />;
}

/** For a name, which no browser must complete or correct. */
export function TextField({ label, ...props }: { label?: ReactNode } & ComponentProps<"input">): ReactElement {
  // An empty field has the page's direction.
  const field = <input type="text" dir={props.value === "" ? undefined : "auto"} autoComplete="off" autoCapitalize="none" spellCheck={false} {...props} />;
  // biome-ignore lint/a11y/noLabelWithoutControl: it is in `field`
  return label === undefined ? field : <label>{label}{field}</label>;
}

/** A link to a conversation. With a modifier key, the browser opens the application's address for it. */
export function ChatLink({ conv, onOpen, ...props }: { conv: string; onOpen: () => void } & ComponentProps<"a">): ReactElement {
  const { hrefOf } = useUi();
  const onClick = (event: MouseEvent): void => {
    if (hrefOf && (event.ctrlKey || event.metaKey || event.shiftKey)) return;
    event.preventDefault();
    onOpen();
  };
  return <a href={hrefOf?.(conv) ?? "#"} tabIndex={-1} onClick={onClick} {...props} />;
}

/** A form that does one thing, which `action` names. It ignores a second submission meanwhile, and stays as it is if `submit` fails. */
export function Form({ action, submit, ...props }: { action: string; submit: () => Promise<unknown> } & Omit<ComponentProps<"form">, "action">): ReactElement {
  const [{ attempt }, [isBusy, setIsBusy]] = [useUi(), useState(false)];
  const onSubmit: ComponentProps<"form">["onSubmit"] = async (event) => {
    event.preventDefault();
    if (isBusy) return;
    setIsBusy(true);
    await attempt(action, submit());
    setIsBusy(false);
  };
  return <form aria-busy={isBusy} onSubmit={onSubmit} {...props} />;
}
