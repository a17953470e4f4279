/** The files of a message: images and players inline, at their final size from the start, and all others as cards. */
import { type CSSProperties, Fragment, type ReactElement, type ReactNode, type SyntheticEvent, useRef, useState } from "react";
import type { ClientMessage } from "../client/types.ts";
import { useChat } from "../react/index.ts";
import { type Attachment, fileSize, isImage, isVoice, type MediaKind, mediaKind } from "../ui/index.ts";
import { classes, useClientValue, useUi } from "./context.ts";
import { Button, Icon, Spoken } from "./controls.tsx";
import { FileName, imageUrl, openFile, useLink } from "./files.tsx";
import type { MessageHost } from "./message-host.ts";

const WIDTH_MIN_PX = 200;
const WIDTH_MAX_PX = 360;
const HEIGHT_MAX_PX = 340;
/** Width by height. A taller or wider image is cropped, and complete in the large view. */
const RATIO_MIN = 0.6;
const RATIO_MAX = 3;
/** For an image whose sender gave no dimensions. */
const USUAL = { width: 800, height: 600 };

interface FileProps {
  readonly place: string;
  readonly file: Attachment;
  readonly onOpen: () => void;
}

/** Of the images and players, if there are any. */
export function widthOf(files: readonly Attachment[]): number | undefined {
  const [first, second] = files.filter(isImage);
  if (first === undefined || second !== undefined) return first || files.some(mediaKind) ? WIDTH_MAX_PX : undefined;
  return clamp(Math.min(sizeOf(first).width, HEIGHT_MAX_PX * ratioOf(first)), WIDTH_MIN_PX, WIDTH_MAX_PX);
}

export function Attachments({ host, message, files }: { host: MessageHost; message: ClientMessage; files: readonly Attachment[] }): ReactElement {
  const [chat, ui, { place }] = [useChat(), useUi(), host];
  const all = files.map((file, index) => {
    const custom = ui.renderAttachment?.(file, async () => (await chat.download(place, file.id)).url, message);
    return { key: `${index} ${file.id}`, custom, props: { place, file, onOpen: () => openFile(chat, ui, host, message.body, file) } };
  });
  const images = all.filter(({ custom, props }) => custom === undefined && isImage(props.file));
  const style = images.length === 1 && images[0] ? ({ "--ratio": ratioOf(images[0].props.file) } as CSSProperties) : undefined;
  const usual = (props: FileProps): ReactNode => {
    const kind = mediaKind(props.file);
    return kind === undefined || chat.pendingFile(props.file.id) ? <Card {...props} /> : <Player kind={kind} {...props} />;
  };
  return (
    <>
      {message.cseq === undefined && <Progress mid={message.mid ?? ""} />}
      {images.length > 0 && <div className={classes({ photos: true, album: images.length > 1 })} style={style}>{images.map(({ key, props }) => <Photo key={key} {...props} />)}</div>}
      {all.filter((one) => !images.includes(one)).map(({ key, custom, props }) => <Fragment key={key}>{custom === undefined ? usual(props) : custom}</Fragment>)}
    </>
  );
}

function Progress({ mid }: { mid: string }): ReactNode {
  const [chat, { t }] = [useChat(), useUi()];
  const progress = useClientValue(() => chat.sendProgress(mid));
  return progress && <progress aria-label={t("Uploading files")} max={progress.total} value={progress.sent} />;
}

function Photo({ place, file, onOpen }: FileProps): ReactElement {
  const [chat, { t }, [loaded, setLoaded]] = [useChat(), useUi(), useState(false)];
  const { ref, src, hasFailed, fail } = useLink<HTMLButtonElement>(() => imageUrl(chat, place, file.thumb ?? file.id));
  return (
    <Button ref={ref} className={classes({ photo: true, loaded })} tabIndex={-1} onClick={onOpen}>
      {src && <img alt="" src={src} onLoad={() => setLoaded(true)} onError={fail} />}
      <Spoken>{t("Image {name}", { name: file.name })}</Spoken>
      {hasFailed && <span className="hint">{t("Image not available")}</span>}
    </Button>
  );
}

function Card({ file: { name, size }, onOpen }: FileProps): ReactElement {
  const { t } = useUi();
  const extension = /\.([a-z0-9]{1,5})$/i.exec(name)?.[1]?.toUpperCase();
  return (
    <Button className="file" tabIndex={-1} onClick={onOpen}>
      <span className="file-icon"><Icon name="file" /></span>
      <span className="title">
        <Spoken>{t("Download")} </Spoken>
        <FileName name={name} />
        <span>{[size && fileSize(size), extension ?? t("File")].filter(Boolean).join(" · ")}</span>
      </span>
      <Icon name="download" />
    </Button>
  );
}

/** It uses the browser's own controls, which seek with range requests. If the browser cannot play the file, its card remains. */
function Player({ kind: Media, ...props }: { kind: MediaKind } & FileProps): ReactElement {
  const [chat, { t }, { place, file }] = [useChat(), useUi(), props];
  const { ref, src, hasFailed, fail, renew } = useLink<HTMLDivElement>(async () => (await chat.download(place, file.id)).url);
  /** Where playback continues after a new link. A second failure at `failedAt` is not caused by the link. */
  const { current: playback } = useRef<{ position: number; isPlaying: boolean; failedAt?: number }>({ position: 0, isPlaying: false });
  const handlers: Record<string, (event: SyntheticEvent<HTMLMediaElement>) => void> = {
    // A link can expire during a long playback or a pause.
    onError({ currentTarget: { readyState, currentTime, HAVE_NOTHING } }) {
      if (readyState > HAVE_NOTHING) playback.position = currentTime;
      if (readyState > HAVE_NOTHING && playback.failedAt !== currentTime) renew();
      else fail();
      playback.failedAt = currentTime;
    },
    onLoadedMetadata({ currentTarget: media }) {
      if (playback.position > 0) media.currentTime = playback.position;
      // If the browser refuses, the user presses Play again.
      if (playback.isPlaying) media.play().catch(console.warn);
    },
    onPlay({ currentTarget: media }) {
      playback.isPlaying = true;
      for (const other of document.querySelectorAll<HTMLMediaElement>(".chatcells :is(audio, video)")) if (other !== media) other.pause();
    },
    // The browser also pauses when a request fails.
    onPause({ currentTarget: media }) {
      playback.isPlaying &&= media.error !== null;
    },
  };
  return (
    <div ref={ref} className="player">
      {hasFailed ? <p className="hint">{t("This file cannot be played here.")}</p> : <Media controls playsInline preload="metadata" aria-label={file.name} src={src} {...handlers} />}
      {(hasFailed || !isVoice(file)) && <Card {...props} />}
    </div>
  );
}

function sizeOf({ width, height }: Attachment): typeof USUAL {
  return width && height ? { width, height } : USUAL;
}

function ratioOf(image: Attachment): number {
  return clamp(sizeOf(image).width / sizeOf(image).height, RATIO_MIN, RATIO_MAX);
}

function clamp(value: number, min: number, max: number): number {
  return Math.min(max, Math.max(min, value));
}
