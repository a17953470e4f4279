/** Records a voice message, which becomes a file of the composer's message. */
import { VOICE_NAME } from "chatcells/ui";
import { h, iconButton } from "./dom.ts";
import { notice } from "./notice.ts";

/** By preference, with the extension that marks each as audio. */
const FORMATS = { "audio/webm;codecs=opus": "weba", "audio/ogg;codecs=opus": "ogg", "audio/mp4": "m4a" };
/** Clear speech in Opus. */
const BITS_PER_SECOND = 32_000;
/** It ends a forgotten recording, at about 4 MB. */
const MINUTES_MAX = 15;
const TICK_MS = 250;

const REFUSALS: Readonly<Record<string, string>> = {
  NotAllowedError: "Allow this page to use the microphone in the browser's settings.",
  NotFoundError: "This device has no microphone.",
  NotReadableError: "Another program is using the microphone.",
};

export interface VoiceHost {
  attach(files: readonly File[]): void;
  focus(): void;
}

/** What becomes of a recording when it stops. */
type Outcome = "discard" | "attach" | "send";

export class VoiceRecorder {
  readonly button = iconButton("microphone", "Record a voice message", () => void this.#start());
  readonly #time = h("span", { role: "timer" });
  readonly #stopButton = iconButton("stop", "Stop recording", () => this.#stop("attach"));
  readonly element = h(
    "div",
    { class: "recording", role: "group", "aria-label": "Recording", hidden: true },
    h("span", { class: "title" }, "Recording ", this.#time),
    iconButton("close", "Discard recording", () => this.#stop("discard")),
    this.#stopButton,
  );
  readonly #host: VoiceHost;
  /** Browsers offer the microphone only over TLS and on localhost. */
  readonly #format = navigator.mediaDevices && Object.entries(FORMATS).find(([type]) => globalThis.MediaRecorder?.isTypeSupported(type));
  #recorder: MediaRecorder | undefined;
  #outcome: Outcome = "attach";
  #isStarting = false;

  constructor(host: VoiceHost) {
    this.#host = host;
  }

  offer(isOffered: boolean): void {
    this.button.hidden = !isOffered || !this.#format;
  }

  /** True: a recording was running. It is attached, and the form is then submitted again. */
  send(): boolean {
    this.#stop("send");
    return this.#recorder !== undefined;
  }

  /** Releases the microphone. The recording waits among the conversation's files. */
  close(): void {
    this.#stop("attach");
  }

  async #start(): Promise<void> {
    if (this.#recorder || this.#isStarting || !this.#format) return;
    this.#isStarting = true;
    let stream: MediaStream | undefined;
    try {
      stream = await navigator.mediaDevices.getUserMedia({ audio: true });
      // The user may have left while the browser asked for permission.
      if (this.element.isConnected) this.#record(stream, ...this.#format);
    } catch (error) {
      notice(`Could not record. ${REFUSALS[(error as Error).name] ?? "The microphone is not available."}`);
    }
    if (!this.#recorder) release(stream);
    this.#isStarting = false;
  }

  #record(stream: MediaStream, mimeType: string, extension: string): void {
    const recorder = new MediaRecorder(stream, { mimeType, audioBitsPerSecond: BITS_PER_SECOND });
    // In one piece, so that the browser can write the duration, which seeking needs.
    recorder.start();
    [this.#recorder, this.#outcome] = [recorder, "attach"];
    const began = performance.now();
    const tick = (): void => {
      const seconds = Math.floor((performance.now() - began) / 1000);
      this.#time.textContent = `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`;
      if (seconds < MINUTES_MAX * 60) return;
      this.#stop("attach");
      notice(`The recording has stopped; the limit is ${MINUTES_MAX} minutes.`);
    };
    const timer = setInterval(tick, TICK_MS);
    const parts: Blob[] = [];
    recorder.addEventListener("dataavailable", ({ data }) => parts.push(data));
    // It also stops by itself, if the microphone is unplugged.
    recorder.addEventListener("stop", () => {
      clearInterval(timer);
      release(stream);
      this.#finish(new File(parts, `${VOICE_NAME}.${extension}`, { type: mimeType }));
    });
    tick();
    this.element.hidden = false;
    this.button.disabled = true;
    this.#stopButton.focus();
  }

  #stop(outcome: Outcome): void {
    if (this.#recorder?.state !== "recording") return;
    this.#outcome = outcome;
    this.#recorder.stop();
  }

  #finish(file: File): void {
    this.#recorder = undefined;
    this.element.hidden = true;
    this.button.disabled = false;
    this.#host.focus();
    if (this.#outcome !== "discard") this.#host.attach([file]);
    if (this.#outcome === "send") this.element.closest("form")?.requestSubmit();
  }
}

function release(stream: MediaStream | undefined): void {
  for (const track of stream?.getTracks() ?? []) track.stop();
}
