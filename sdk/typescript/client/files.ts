/** Uploads and downloads. A command yields a signed path, and the bytes travel over HTTP to the gateway that the session uses. */
import { type Payload, put, type Reply, sizeOf } from "./put.ts";
import { abortable, isUnused, type Remote, refused } from "./remote.ts";
import type { State } from "./state.ts";
import type { Download, Refusal, UploadedFile, UploadOptions, UploadProgress } from "./types.ts";
import type { MessageEntry, Reservation, Upload } from "./writes.ts";

/** The URL of an upload lasts 15 minutes. */
const RESERVATION_AGE_MAX_MS = 14 * 60 * 1000;
const NAME_LEN_MAX = 255;
/** The pauses between attempts. Together they outlast a failover. */
const RETRY_PAUSES_MS = [250, 1000, 2000, 4000, 8000];

/** Of each client: the conversation IDs that uploads returned, by `user:` name. Until its first message, the archive does not know such an ID. */
export const uploadedTo = new WeakMap<State, Map<string, string>>();

export async function upload(remote: Remote, name: string, data: Blob | Uint8Array | ArrayBuffer, options: UploadOptions): Promise<UploadedFile> {
  if (!(data instanceof Blob || data instanceof ArrayBuffer || ArrayBuffer.isView(data))) {
    throw new TypeError("data must be a Blob, a Uint8Array or an ArrayBuffer");
  }
  const payload = await payloadOf(data);
  const size = sizeOf(payload);
  if (!size) throw refused(400, "bad_request", "an empty file cannot be uploaded");
  const file = { name: validName(options.name ?? (data as { name?: string }).name ?? ""), size };
  const reserved = await reserve(remote, name, file, options.signal);
  try {
    return { id: reserved.file, conv: reserved.conv, ...file, ...(await transfer(remote, reserved, payload, options)) };
  } catch (error) {
    remote.release(reserved.conv, reserved.file);
    throw error;
  }
}

/** Uploads the files of a message in the outbox, and records each step there, so that a later attempt continues where this one ended. */
export async function uploadQueued(remote: Remote, { mid, to, uploads = [] }: MessageEntry, signal: AbortSignal, changed: () => void): Promise<void> {
  const { outbox, clock, effects } = remote.state;
  const sum = (files: readonly Upload[]): number => files.reduce((sum, { size }) => sum + size, 0);
  const isFresh = ({ at }: Reservation): boolean => clock.unix() - at < RESERVATION_AGE_MAX_MS;
  let done = sum(uploads.filter(({ type }) => type));
  const onProgress = ({ sent }: UploadProgress): void => {
    const upload = outbox.upload(mid);
    if (!upload) return;
    upload.progress = { sent: done + sent, total: sum(uploads) };
    effects.tell({ kind: "progress", mid });
    changed();
  };
  const record = (file: Upload): void => {
    const entry = outbox.get(mid);
    if (entry && "body" in entry) outbox.uploaded({ ...entry, uploads: entry.uploads?.map((other) => (other.local === file.local ? file : other)) });
  };
  for (const file of uploads.filter(({ type }) => !type)) {
    const reserved = file.reserved && isFresh(file.reserved) ? file.reserved : await reserve(remote, to, { name: validName(file.name), size: file.size }, signal);
    if (file.reserved && file.reserved !== reserved) remote.release(file.reserved.conv, file.reserved.file);
    record({ ...file, reserved });
    // After the reservation, which refuses a file that is too large.
    const blob = outbox.file(file.local);
    const bytes = blob && (await bytesOf(blob).catch(() => undefined));
    if (!bytes) throw refused(400, "bad_request", `failed to read the file ${file.name}`);
    if (!outbox.isIntact(file.local, bytes)) throw refused(400, "bad_request", `failed to read the file ${file.name}: its stored copy is damaged`);
    const { type } = await transfer(remote, reserved, await payloadOf(bytes), { signal, onProgress }).catch((error: Refusal) => {
      // The URL has expired between two attempts.
      throw error.code === 403 && !isFresh(reserved) ? refused(503, "unavailable", error.message, true) : error;
    });
    record({ ...file, reserved, type });
    done += file.size;
  }
}

async function reserve(remote: Remote, name: string, about: { name: string; size: number }, signal: AbortSignal | undefined): Promise<Reservation> {
  const to = isUnused(name) ? { user: name.slice("user:".length) } : { conv: name };
  const { conv, file, url } = await abortable(signal, async () => {
    const answer = await remote.ask<"upload">({ t: "upload", to, ...about });
    if (signal?.aborted) remote.release(answer.conv, answer.file);
    return answer;
  });
  if (isUnused(name)) uploadedTo.set(remote.state, (uploadedTo.get(remote.state) ?? new Map<string, string>()).set(name, conv));
  return { conv, file, url, at: remote.state.clock.unix() };
}

async function transfer(remote: Remote, reserved: Reservation, payload: Payload, { signal, onProgress }: UploadOptions): Promise<Pick<UploadedFile, "type" | "sha256">> {
  const progress = (sent: number) => onProgress?.({ sent, total: sizeOf(payload) });
  // The server accepts the same bytes again, so an attempt with an unknown outcome can be repeated.
  for (let attempt = 0; ; attempt++) {
    progress(0);
    const reply = await abortable(signal, () => put(absolute(remote, reserved.url), payload, progress, signal));
    if (reply.status === 200) {
      const { type, sha256 } = JSON.parse(reply.text) as Pick<UploadedFile, "type" | "sha256">;
      return { type, sha256 };
    }
    const error = failure(reply);
    const pause = RETRY_PAUSES_MS[attempt];
    if (!error.temporary || pause === undefined) throw error;
    await abortable(signal, () => new Promise((resolve) => setTimeout(resolve, pause)));
    // Waits for a connection, which may lead to another gateway.
    await abortable(signal, () => remote.ask({ t: "ping" }));
  }
}

export async function download(remote: Remote, conv: string, id: string): Promise<Download> {
  const { archive } = remote.state;
  if (isUnused(conv)) throw refused(404, "not_found", "the conversation has no files");
  const { name: fileName, size, type, url, exp } = await remote.ask<"file">({ t: "download", conv, file: id });
  return { id, name: fileName, size, type, url: absolute(remote, url), exp: exp + archive.ahead };
}

/** Keeps a proxy's path prefix: the endpoint `wss://host/chat/v1/ws` has its files below `https://host/chat/`. */
function absolute({ state }: Remote, path: string): string {
  // React Native's `URL` does not resolve relative paths.
  return state.session.url.replace(/^ws/, "http").replace(/^(\w+:\/\/[^?#]+?)(\/[^/?#]*){1,2}([?#].*)?$/, "$1") + path;
}

/** React Native cannot make a `Blob` of bytes, and sends them as they are. */
async function payloadOf(data: Blob | Uint8Array | ArrayBuffer): Promise<Payload> {
  if (globalThis.navigator?.product !== "ReactNative") return data instanceof Blob ? data : new Blob([data as ArrayBuffer]);
  if (data instanceof Blob) return bytesOf(data);
  return ArrayBuffer.isView(data) ? new Uint8Array(data.buffer, data.byteOffset, data.byteLength).slice().buffer : data;
}

function bytesOf(blob: Blob): Promise<ArrayBuffer> {
  return ("arrayBuffer" in blob ? blob : new Response(blob)).arrayBuffer();
}

/** Repairs a name that the server would refuse, because users cannot be asked to rename what they drop. A long one keeps its extension. */
function validName(name: string): string {
  const extension = /\.\w{1,16}$/.exec(name)?.[0] ?? "";
  const bytes = new Uint8Array(NAME_LEN_MAX - extension.length);
  const { written } = new TextEncoder().encodeInto(name.slice(0, name.length - extension.length).replace(/[\p{Cc}/\\]/gu, "_"), bytes);
  return new TextDecoder().decode(bytes.subarray(0, written)) + extension || "file";
}

/** The server answers with problem details. A proxy can answer with anything. */
function failure({ status, text }: Reply): Refusal {
  if (!status) return refused(503, "unavailable", `failed to upload the file: ${text}`, true);
  const { name, detail, temp } = problem(text);
  return refused(status, name ?? "http", detail ?? `failed to upload the file: HTTP status ${status}`, temp ?? (status === 429 || status >= 500));
}

function problem(text: string): { name?: string; detail?: string; temp?: boolean } {
  try {
    return JSON.parse(text) ?? {};
  } catch {
    return {};
  }
}
