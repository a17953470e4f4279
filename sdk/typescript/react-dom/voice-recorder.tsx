/** Records a voice message. The microphone is on only while this component is on the screen. */
import { type ReactElement, type RefObject, useEffect, useEffectEvent, useImperativeHandle, useRef, useState } from "react";
import { phrase, VOICE_NAME } from "../ui/index.ts";
import { useUi } from "./context.ts";
import { IconButton } from "./controls.tsx";
import { isVisible } from "./scroller.tsx";

/** By preference, with the extension that marks each as audio. Only AAC plays on every phone. Windows encodes it from 96 kbit/s. */
const FORMATS = [
  { mimeType: "audio/mp4;codecs=mp4a.40.2", extension: "m4a", audioBitsPerSecond: 96_000 },
  { mimeType: "audio/webm;codecs=opus", extension: "weba", audioBitsPerSecond: 32_000 },
  { mimeType: "audio/ogg;codecs=opus", extension: "ogg", audioBitsPerSecond: 32_000 },
  { mimeType: "audio/mp4", extension: "m4a", audioBitsPerSecond: 96_000 },
] as const;
/** It ends a forgotten recording, at 11 MB at most. */
const MINUTES_MAX = 15;
const TICK_MS = 250;

const REFUSALS: Readonly<Record<string, string>> = {
  NotAllowedError: phrase("Allow this page to use the microphone in the browser's settings."),
  NotFoundError: phrase("This device has no microphone."),
  NotReadableError: phrase("Another program is using the microphone."),
};

/** What becomes of a recording when it stops. */
export type Outcome = "discard" | "attach" | "send";

interface VoiceRecorderProps {
  /** It gets the function that stops the recording. */
  readonly stopper: RefObject<((outcome: Outcome) => void) | null>;
  /** Also called after the component is gone, so that the recording waits among the draft's files. Without a file, it never began. */
  readonly onDone: (outcome: Outcome, file?: File) => void;
}

/** Browsers offer the microphone only over TLS and on localhost. */
export function recordingFormat(): (typeof FORMATS)[number] | undefined {
  return globalThis.navigator?.mediaDevices && FORMATS.find(({ mimeType }) => globalThis.MediaRecorder?.isTypeSupported(mimeType));
}

export function VoiceRecorder({ stopper, onDone }: VoiceRecorderProps): ReactElement {
  const [{ t, notify }, [seconds, setSeconds]] = [useUi(), useState(0)];
  const [button, running] = [useRef<HTMLButtonElement>(null), useRef<{ recorder: MediaRecorder; outcome: Outcome }>(undefined)];
  const stop = (outcome: Outcome): void => {
    if (!running.current) onDone("discard");
    if (running.current?.recorder.state !== "recording") return;
    running.current.outcome = outcome;
    running.current.recorder.stop();
  };
  useImperativeHandle(stopper, () => stop);
  const tick = useEffectEvent((seconds: number) => {
    setSeconds(seconds);
    if (seconds >= MINUTES_MAX * 60) notify(t("The recording has stopped; the limit is {count} minutes.", { count: MINUTES_MAX }));
    if (seconds >= MINUTES_MAX * 60 || !isVisible(button.current)) stop("attach");
  });
  const finish = useEffectEvent(onDone);
  const refuse = useEffectEvent(({ name }: Error) => {
    notify(`${t("Could not record.")} ${t(REFUSALS[name] ?? phrase("The microphone is not available."))}`);
    onDone("discard");
  });
  useEffect(() => {
    const ending = new AbortController();
    const record = (stream: MediaStream): void => {
      const release = (): void => {
        for (const track of stream.getTracks()) track.stop();
      };
      ending.signal.addEventListener("abort", release);
      // The user may have left while the browser asked for permission.
      if (ending.signal.aborted) release();
      else start(stream, release);
    };
    const start = (stream: MediaStream, release: () => void): void => {
      const [format, began, parts] = [recordingFormat(), performance.now(), [] as Blob[]];
      const recording = { recorder: new MediaRecorder(stream, format), outcome: "attach" as Outcome };
      // In one piece, so that the browser can write the duration, which seeking needs.
      recording.recorder.start();
      running.current = recording;
      const timer = setInterval(() => tick(Math.floor((performance.now() - began) / 1000)), TICK_MS);
      recording.recorder.addEventListener("dataavailable", ({ data }) => parts.push(data));
      // It also stops by itself when its microphone is released or unplugged.
      recording.recorder.addEventListener("stop", () => {
        clearInterval(timer);
        release();
        finish(recording.outcome, new File(parts, `${VOICE_NAME}.${format?.extension}`, { type: format?.mimeType }));
      });
    };
    navigator.mediaDevices.getUserMedia({ audio: true }).then(record).catch((error) => ending.signal.aborted || refuse(error));
    button.current?.focus();
    return () => ending.abort();
  }, [button, running]);
  return (
    <fieldset className="recording" aria-label={t("Recording")}>
      <span className="title">{t("Recording")} <span role="timer">{Math.floor(seconds / 60)}:{String(seconds % 60).padStart(2, "0")}</span></span>
      <IconButton icon="close" label={t("Discard recording")} onClick={() => stop("discard")} />
      <IconButton ref={button} icon="stop" label={t("Stop recording")} onClick={() => stop("attach")} />
    </fieldset>
  );
}
