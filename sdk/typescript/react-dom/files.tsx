/**
 * Fetches, saves and enlarges attached files. A URL expires, so each use asks for a new one.
 *
 * The bytes go from the server straight to an `img`, a player or the disk. A `blob:` URL would give them the page's origin, without the
 * headers that keep them inert.
 */
import { type KeyboardEvent, type ReactElement, type RefObject, useEffect, useRef, useState } from "react";
import type { ChatClient } from "../client/types.ts";
import { useChat } from "../react/index.ts";
import { type Attachment, attachmentsOf, defined, fileName, isImage, isImageType, splitName, UserError } from "../ui/index.ts";
import { type Ui, useIsLive, useUi } from "./context.ts";
import { IconButton } from "./controls.tsx";
import { closeDialog, Dialog } from "./dialog.tsx";
import type { MessageHost } from "./message-host.ts";

/** Height by width. The large view scrolls a taller image, which would otherwise be too narrow to read. */
const TALL_RATIO = 2.5;

/** Shows an image large, and saves any other file. */
export function openFile(chat: ChatClient, ui: Ui, host: MessageHost, body: unknown, file: Attachment): void {
  const images = attachmentsOf(body).filter(isImage);
  if (isImage(file)) ui.show(<Lightbox host={host} images={images} first={images.findIndex(({ id }) => id === file.id)} />);
  else save(chat, ui, host.place, file);
}

/** The middle of a long name gives way, so that its extension stays. */
export function FileName({ name }: { name: string }): ReactElement {
  const [start, end] = splitName(name);
  return <b className="file-name" dir="auto" title={name}><span>{start}</span><span>{end}</span></b>;
}

/** Rejects unless the server has recognized an image. The type in the body is only the sender's claim. */
export async function imageUrl(chat: ChatClient, place: string, file: string): Promise<string> {
  const pending = chat.pendingFile(file);
  if (pending) return dataUrl(pending);
  const { url, type } = await chat.download(place, file);
  if (!isImageType(type)) throw new Error("the file is not an image");
  return url;
}

/** For the user's own image. The browser recognizes the format by the content. */
export function dataUrl(blob: Blob): Promise<string> {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(reader.result as string);
    reader.onerror = () => reject(reader.error);
    reader.readAsDataURL(blob);
  });
}

export interface Link<E> {
  readonly ref: RefObject<E | null>;
  readonly src: string | undefined;
  readonly hasFailed: boolean;
  /** The element could not use it. */
  fail(): void;
  renew(): void;
}

/** Requests a URL when the element comes into view. After a failure, the next connection tries again. */
export function useLink<E extends Element>(request: () => Promise<string>): Link<E> {
  const [ref, isLive, [link, setLink]] = [useRef<E>(null), useIsLive(), useState<{ src?: string; hasFailed?: boolean }>({})];
  const fail = (): void => setLink({ hasFailed: true });
  const renew = (): void => void request().then((src) => setLink({ src }), fail);
  const latest = useRef({ link, renew });
  latest.current = { link, renew };
  useEffect(() => {
    const { src, hasFailed } = latest.current.link;
    if (src || (hasFailed && !isLive)) return;
    const appearing = new IntersectionObserver((entries) => {
      if (!entries.some(({ isIntersecting }) => isIntersecting)) return;
      appearing.disconnect();
      latest.current.renew();
    });
    appearing.observe(defined(ref.current));
    return () => appearing.disconnect();
  }, [ref, isLive]);
  return { ref, src: link.src, hasFailed: !!link.hasFailed, fail, renew };
}

function save(chat: ChatClient, { t, attempt }: Ui, place: string, { id }: Attachment): void {
  const download = async (): Promise<void> => {
    if (chat.pendingFile(id)) throw new UserError("The file has not been sent yet.");
    const { url, name, type } = await chat.download(place, id);
    // If another origin serves an image or a video, the browser ignores `download` and shows it. It must not replace the page.
    const target = /^(image|video|audio)\//.test(type) ? "_blank" : "";
    Object.assign(document.createElement("a"), { href: url, download: fileName(name), target, rel: "noopener noreferrer" }).click();
  };
  void attempt(t("download the file"), download());
}

/** The arrow keys move between the images. It closes when their message is gone or has lost one. */
function Lightbox({ host, images, first }: { host: MessageHost; images: readonly Attachment[]; first: number }): ReactElement {
  const [chat, ui, dialog, [index, setIndex]] = [useChat(), useUi(), useRef<HTMLDialogElement>(null), useState(first)];
  const [{ t }, image, isAlbum] = [ui, defined(images[index]), images.length > 1];
  useEffect(() => {
    const { source } = host.window;
    const cseq = source.messages.find(({ body }) => attachmentsOf(body).some(({ id }) => id === images[0]?.id))?.cseq;
    const has = ({ id }: Attachment): boolean => cseq === undefined || attachmentsOf(source.quoted(cseq)?.body).some((file) => file.id === id);
    return host.window.subscribe(() => images.every(has) || dialog.current?.close());
  }, [host, images, dialog]);
  const step = (by: number): void => setIndex((index + by + images.length) % images.length);
  const tools = (
    <>
      {isAlbum && <IconButton icon="back" label={t("Previous image")} onClick={() => step(-1)} />}
      {isAlbum && <IconButton icon="next" label={t("Next image")} onClick={() => step(1)} />}
      <IconButton icon="download" label={t("Download")} onClick={() => save(chat, ui, host.place, image)} />
    </>
  );
  const title = isAlbum ? t("{name} ({number} of {count})", { name: image.name, number: index + 1, count: images.length }) : image.name;
  const onKeyDown = ({ key, currentTarget }: KeyboardEvent): void => step(({ ArrowLeft: -1, ArrowRight: 1 }[key] ?? 0) * (currentTarget.matches(":dir(rtl)") ? -1 : 1));
  return (
    <Dialog ref={dialog} className="dialog lightbox" title={title} tools={tools} onKeyDown={onKeyDown} onClick={(event) => (event.target as Element).matches(".stage") && closeDialog(event)}>
      <Stage key={image.id} place={host.place} image={image} />
    </Dialog>
  );
}

function Stage({ place, image: { id, name } }: { place: string; image: Attachment }): ReactElement {
  const [chat, { t }, [ratio, setRatio]] = [useChat(), useUi(), useState<number>()];
  const { ref, src, hasFailed, fail } = useLink<HTMLDivElement>(() => imageUrl(chat, place, id));
  const isTall = ratio !== undefined && ratio > TALL_RATIO;
  return (
    <div ref={ref} className={isTall ? "stage tall" : "stage"} tabIndex={isTall ? 0 : undefined}>
      {ratio === undefined && <p role="status">{hasFailed ? t("This image is not available.") : t("Loading…")}</p>}
      {src && <img alt={name} src={src} hidden={ratio === undefined} onError={fail} onLoad={({ currentTarget }) => setRatio(currentTarget.naturalHeight / currentTarget.naturalWidth)} />}
    </div>
  );
}
