/** Plays a video or an audio file in a message, with the browser's own controls. The browser seeks with range requests. */
import type { Attachment, MediaKind } from "chatcells/ui";
import { h } from "./dom.ts";

export class Player {
  readonly element: HTMLElement;
  readonly #media: HTMLMediaElement;
  readonly #link: () => Promise<string>;
  /** Where playback continues after a new link. */
  #position = 0;
  #isPlaying = false;
  /** The position of the last failure. A second one there is not caused by the link. */
  #failedAt: number | undefined;

  /** `link` returns a new download URL. `card` offers the file for download, also if the browser cannot play it. */
  constructor(kind: MediaKind, { name }: Attachment, link: () => Promise<string>, card: HTMLElement) {
    this.#link = link;
    const media: HTMLMediaElement = h(kind, { controls: true, preload: "metadata", playsinline: kind === "video", "aria-label": name });
    this.#media = media;
    this.element = h("div", { class: `player ${kind}` }, media, h("p", { class: "hint" }, "This file cannot be played here."), card);
    media.addEventListener("error", () => this.#failed());
    media.addEventListener("loadedmetadata", () => this.#resume());
    media.addEventListener("play", () => {
      this.#isPlaying = true;
      for (const other of document.querySelectorAll<HTMLMediaElement>("audio, video")) if (other !== media) other.pause();
    });
    media.addEventListener("pause", () => {
      // The browser also pauses when a request fails.
      if (!media.error) this.#isPlaying = false;
    });
  }

  async load(): Promise<void> {
    try {
      this.#media.src = await this.#link();
      this.element.classList.remove("missing");
    } catch {
      this.element.classList.add("missing");
    }
  }

  /** A link can expire during a long playback or a pause. */
  #failed(): void {
    const { readyState, currentTime, HAVE_NOTHING } = this.#media;
    const hasWorked = readyState > HAVE_NOTHING;
    if (hasWorked) this.#position = currentTime;
    if (hasWorked && this.#failedAt !== currentTime) void this.load();
    else this.element.classList.add("missing");
    this.#failedAt = currentTime;
  }

  #resume(): void {
    if (this.#position > 0) this.#media.currentTime = this.#position;
    // If the browser refuses, the user presses Play again.
    if (this.#isPlaying) this.#media.play().catch(() => undefined);
  }
}
