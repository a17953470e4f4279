/** Files to send. React Native's `Blob` cannot be made of bytes, so a subclass holds them. */
import { Platform } from "react-native";
import { oversizeError } from "../ui/failure.ts";

/** The server's default `files.sizeMax`. A file is held in memory until it is sent. */
const FILE_LEN_MAX = 25 * 1024 * 1024;

/** A `Blob` for `send` and `upload`. Its content is available only through `arrayBuffer`. */
export class LocalFile extends Blob {
  readonly name: string;
  readonly #bytes: ArrayBuffer;

  constructor(bytes: ArrayBuffer, name = "") {
    super([]);
    this.name = name;
    this.#bytes = bytes;
  }

  override get size(): number {
    return this.#bytes.byteLength;
  }

  override async arrayBuffer(): Promise<ArrayBuffer> {
    return this.#bytes;
  }
}

/** Reads a file at once, because the system may delete a picker's copy before the message is sent. It rejects one above `sizeMax` bytes. */
export async function fileFromUri(uri: string, name: string, sizeMax: number = FILE_LEN_MAX): Promise<LocalFile> {
  if (!/^(file|content|blob|data):/i.test(uri)) throw new TypeError("uri must start with file:, content:, blob: or data:");
  const blob = await readBlob(uri, name);
  if (blob.size > sizeMax) throw oversizeError(blob.size, sizeMax);
  return new LocalFile(await new Response(blob).arrayBuffer(), name);
}

/** For showing a file that is still in the outbox. */
export async function dataUri(file: Blob, type: string): Promise<string> {
  const CHUNK_LEN = 8192;
  const bytes = new Uint8Array(await file.arrayBuffer());
  let text = "";
  for (let at = 0; at < bytes.length; at += CHUNK_LEN) text += String.fromCharCode(...bytes.subarray(at, at + CHUNK_LEN));
  return `data:${type};base64,${btoa(text)}`;
}

/**
 * For showing a received photo. Android's `Image` keeps what it loads from a URL on the disk, despite `no-store` and beyond the end of its
 * message. It keeps a `data:` URI only in memory.
 */
export async function uncachedUri(url: string): Promise<string> {
  if (Platform.OS !== "android") return url;
  const [blob, reader] = [await readBlob(url, "photo"), new FileReader()];
  return new Promise((resolve, reject) => {
    reader.onload = () => resolve(reader.result as string);
    reader.onerror = () => reject(reader.error);
    reader.readAsDataURL(blob);
  });
}

function readBlob(uri: string, name: string): Promise<Blob> {
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.onload = () => resolve(request.response);
    request.onerror = () => reject(new Error(`failed to read the file ${name}`));
    request.open("GET", uri);
    // Android reads local files only for this type.
    request.responseType = "blob";
    request.send();
  });
}
