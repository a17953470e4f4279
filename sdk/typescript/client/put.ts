/** One HTTP PUT that reports its progress. Browsers report that only through `XMLHttpRequest`, and other runtimes have only `fetch`. */

/** A request that makes no progress for this long is abandoned. */
const STALL_TIME_MAX_MS = 60_000;

export interface Reply {
  /** 0: there was no response, and `text` has the cause. */
  readonly status: number;
  readonly text: string;
}

/** Bytes only on React Native. */
export type Payload = Blob | ArrayBuffer;

export function sizeOf(payload: Payload): number {
  return payload instanceof Blob ? payload.size : payload.byteLength;
}

type Progress = (sent: number) => void;

/** Never rejects. Aborting the signal ends the request. */
export async function put(url: string, payload: Payload, progress: Progress, signal: AbortSignal | undefined): Promise<Reply> {
  const request = new AbortController();
  const abort = () => request.abort();
  let timer = setTimeout(abort, STALL_TIME_MAX_MS);
  const advance = (sent: number) => {
    if (request.signal.aborted) return;
    clearTimeout(timer);
    timer = setTimeout(abort, STALL_TIME_MAX_MS);
    progress(sent);
  };
  signal?.addEventListener("abort", abort);
  try {
    const canFetch = payload instanceof Blob && !("XMLHttpRequest" in globalThis);
    return await (canFetch ? putByFetch(url, payload, advance, request.signal) : putByXhr(url, payload, advance, request.signal));
  } catch (error) {
    const { message, cause } = error as Error;
    return { status: 0, text: request.signal.aborted ? "the transfer stalled" : ((cause as Error | undefined)?.message ?? message) };
  } finally {
    // A server can refuse a request before it has read the body.
    abort();
    clearTimeout(timer);
    signal?.removeEventListener("abort", abort);
  }
}

function putByXhr(url: string, payload: Payload, progress: Progress, signal: AbortSignal): Promise<Reply> {
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.upload.onprogress = ({ loaded }) => progress(loaded);
    request.onload = () => resolve({ status: request.status, text: request.responseText });
    request.onerror = request.onabort = () => reject(new Error("no connection"));
    signal.addEventListener("abort", () => request.abort());
    request.open("PUT", url);
    // A slice has no type, so the request needs no `Content-Type` header.
    if (payload instanceof Blob) return request.send(payload.slice());
    // Android sends no body without one.
    request.setRequestHeader("Content-Type", "application/octet-stream");
    request.send(payload);
  });
}

async function putByFetch(url: string, blob: Blob, progress: Progress, signal: AbortSignal): Promise<Reply> {
  // A service worker cannot stream a request over HTTP/1.1.
  const canStream = !("ServiceWorkerGlobalScope" in globalThis);
  const body = canStream ? { body: counted(blob, progress), duplex: "half", headers: { "Content-Length": `${blob.size}` } } : { body: blob };
  const response = await fetch(url, { method: "PUT", redirect: "error", signal, ...body });
  if (!canStream) progress(blob.size);
  return { status: response.status, text: await response.text() };
}

/** Reads in slices, because a blob in memory streams as a single chunk. */
function counted(blob: Blob, progress: Progress): ReadableStream<Uint8Array> {
  const CHUNK_LEN = 256 * 1024;
  let sent = 0;
  return new ReadableStream({
    async pull(controller) {
      const chunk = new Uint8Array(await blob.slice(sent, sent + CHUNK_LEN).arrayBuffer());
      sent += chunk.length;
      controller.enqueue(chunk);
      if (sent === blob.size) controller.close();
      progress(sent);
    },
  });
}
