/** A report's files. A request for one needs the key, so the page fetches the bytes and shows them through blob URLs. */
import { fileName, isImageType } from "../../../sdk/typescript/ui/body.ts";
import { path } from "./api.ts";
import { h } from "./dom.ts";
import { button, type Context, failure, quoted, size } from "./view.ts";

/** A larger picture is only offered as a download. */
const PICTURE_SIZE_MAX = 16 * 1024 * 1024;

export interface Evidence {
  readonly file: string;
  readonly name: string;
  readonly size: number;
  readonly type: string;
}

export function evidenceView({ api, signal }: Context, report: string, file: Evidence): HTMLElement {
  const name = fileName(file.name);
  // A blob has the console's origin, so it must never have a type that a browser would run.
  const type = isImageType(file.type) ? file.type : "application/octet-stream";
  const [picture, problem] = [h("div"), h("div")];
  let loading: Promise<string> | undefined;

  async function load(): Promise<string> {
    const bytes = await api.bytes("moderate", path`/reports/${report}/files/${file.file}`, signal);
    signal.throwIfAborted();
    const url = URL.createObjectURL(new Blob([bytes], { type }));
    signal.addEventListener("abort", () => URL.revokeObjectURL(url));
    return url;
  }

  async function withUrl(use: (url: string) => void): Promise<void> {
    problem.replaceChildren();
    try {
      loading ??= load();
      use(await loading);
    } catch (error) {
      loading = undefined;
      problem.replaceChildren(failure(error));
    }
  }

  const download = button("Download", () => void withUrl((href) => h("a", { href, download: name }).click()));
  download.ariaLabel = `Download ${name}`;
  const caption = h("p", { class: "byline" }, quoted(name), h("span", {}, `${size(file.size)}, ${file.type}`), download);
  const element = h("div", { class: "file stack" }, picture, caption, problem);
  if (isImageType(type) && file.size <= PICTURE_SIZE_MAX) {
    whenVisible(element, signal, () => void withUrl((src) => picture.append(h("img", { src, alt: `Reported picture ${name}` }))));
  }
  return element;
}

function whenVisible(element: Element, signal: AbortSignal, then: () => void): void {
  const onChange = (entries: IntersectionObserverEntry[]) => {
    if (!entries.some((entry) => entry.isIntersecting)) return;
    observer.disconnect();
    then();
  };
  const observer = new IntersectionObserver(onChange, { rootMargin: "100%" });
  observer.observe(element);
  signal.addEventListener("abort", () => observer.disconnect());
}
