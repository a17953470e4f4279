/** Checks what an application writes, before the outbox takes it. A stored frame past the server's limit would cost every connection. */
import { FILES_MAX } from "./bodies.ts";
import { type Command, refusal } from "./calls.ts";
import type { Body, SendOptions } from "./types.ts";
import { LOCAL, type MessageEntry } from "./writes.ts";

const BODY_LEN_MAX = 65_536;
/** A frame has 131,072 bytes. The rest is for the IDs that the outbox adds. */
const COMMAND_LEN_MAX = 130_000;

export interface Encoded {
  readonly message: Pick<MessageEntry, "body" | "re" | "album" | "files" | "uploads">;
  /** By local ID. */
  readonly blobs: ReadonlyMap<string, Blob>;
}

/** Takes each `Blob` out of the body, and leaves a local ID in its place. */
export function encodeMessage(body: Body, { re, album, files = [] }: SendOptions, newId: () => string): Encoded {
  if (!Array.isArray(files) || files.some((id) => typeof id !== "string")) throw new TypeError("files must be an array of file IDs");
  const locals = new Map<Blob, string>();
  const text = encodeBody(body, (blob) => {
    if (!blob.size) throw refusal({ code: 400, name: "bad_request", temp: false, msg: "an empty file cannot be uploaded" });
    const local = locals.get(blob) ?? LOCAL + newId();
    locals.set(blob, local);
    return local;
  });
  if (files.length + locals.size > FILES_MAX) throw tooLarge(`a message has at most ${FILES_MAX} files`);
  const uploads = [...locals].map(([blob, local]) => ({ local, name: (blob as Partial<File>).name ?? "", size: blob.size }));
  return {
    message: { body: text, re, album, ...(files.length && { files: [...files] }), ...(uploads.length && { uploads }) },
    blobs: new Map([...locals].map(([blob, local]) => [local, blob])),
  };
}

/** A body as the server will see it. */
export function encodeBody(body: Body, replace: (blob: Blob) => string = refuseBlob, max = BODY_LEN_MAX): string {
  const text = JSON.stringify(body, (_, value) => (value instanceof Blob ? replace(value) : value));
  if (text === undefined) throw new TypeError("body must be a JSON value");
  if (byteLength(text) > max) throw tooLarge(`body exceeds ${max} bytes`);
  return text;
}

/** Returns a copy that every store can hold, and that the application can no longer change. */
export function encodeCommand(command: Command): Command {
  const text = JSON.stringify(command);
  if (byteLength(text) > COMMAND_LEN_MAX) throw tooLarge(`the command exceeds ${COMMAND_LEN_MAX} bytes`);
  return JSON.parse(text);
}

function refuseBlob(): never {
  throw new TypeError("an edit cannot add files");
}

function byteLength(text: string): number {
  return new TextEncoder().encode(text).length;
}

function tooLarge(msg: string): Error {
  return refusal({ code: 413, name: "too_large", temp: false, msg });
}
