/** Dialogs, for `show`. Escape, the close button and a click on the backdrop end them; the browser keeps the focus inside. */
import { type ComponentProps, type MouseEvent, type ReactElement, type ReactNode, type RefObject, useContext, useLayoutEffect, useRef } from "react";
import { LayerContext, useUi } from "./context.ts";
import { Button, IconButton } from "./controls.tsx";

export interface DialogProps extends Omit<ComponentProps<"dialog">, "title" | "ref"> {
  readonly title: string;
  /** They stand before the close button. */
  readonly tools?: ReactNode;
  readonly ref?: RefObject<HTMLDialogElement | null>;
}

/** An element with `data-autofocus` gets the focus. */
export function Dialog({ title, tools, children, ref, ...props }: DialogProps): ReactElement {
  const [{ t }, remove, own, isPressedOutside] = [useUi(), useContext(LayerContext), useRef<HTMLDialogElement>(null), useRef(false)];
  const dialog = ref ?? own;
  useLayoutEffect(() => {
    dialog.current?.showModal();
    const field = dialog.current?.querySelector<HTMLInputElement>("[data-autofocus]");
    field?.focus();
    field?.select();
  }, [dialog]);
  // Clicks on the backdrop count as clicks on the dialog, but so do those on its padding, and a selection that ends outside.
  const isOutside = ({ target, currentTarget, clientX: x, clientY: y }: MouseEvent): boolean => {
    const { left, right, top, bottom } = currentTarget.getBoundingClientRect();
    return target === currentTarget && (x < left || x > right || y < top || y > bottom);
  };
  const onMouseDown = (event: MouseEvent): void => {
    isPressedOutside.current = isOutside(event);
  };
  const onMouseUp = (event: MouseEvent): void => void (isPressedOutside.current && isOutside(event) && event.detail < 2 && closeDialog(event));
  return (
    <dialog ref={dialog} className="dialog" aria-label={title} onClose={remove} onMouseDown={onMouseDown} onMouseUp={onMouseUp} {...props}>
      <header>
        <h2 dir="auto">{title}</h2>
        {tools}
        <IconButton icon="close" label={t("Close")} onClick={closeDialog} />
      </header>
      {children}
    </dialog>
  );
}

/** Closes the dialog in which the event has happened. */
export function closeDialog({ currentTarget }: { readonly currentTarget: Element }): void {
  currentTarget.closest("dialog")?.close();
}

export interface ConfirmProps {
  readonly question: string;
  readonly yes: string;
  readonly onYes: () => void;
  readonly onNo?: () => void;
  /** The explanation. */
  readonly children: ReactNode;
}

/** Asks before something that cannot be undone. */
export function Confirm({ question, yes, onYes, onNo, children }: ConfirmProps): ReactElement {
  const [{ t }, remove, isAgreed] = [useUi(), useContext(LayerContext), useRef(false)];
  const agree = (event: MouseEvent): void => {
    isAgreed.current = true;
    closeDialog(event);
    onYes();
  };
  const onClose = (): void => {
    remove();
    if (!isAgreed.current) onNo?.();
  };
  return (
    <Dialog title={question} onClose={onClose}>
      <p>{children}</p>
      <div className="buttons">
        <Button onClick={closeDialog}>{t("Cancel")}</Button>
        <Button className="danger" onClick={agree}>{yes}</Button>
      </div>
    </Dialog>
  );
}
