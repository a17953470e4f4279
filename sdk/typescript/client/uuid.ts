/** Message ids: UUIDs of version 7, which sort by the time they were made. */
export function uuid(unix: number): string {
  const random = new Uint8Array(10);
  // React Native has no `crypto`. An ID is no secret, and must differ only from those that the same user makes in the same millisecond.
  const [variant, ...bytes] = globalThis.crypto?.getRandomValues(random) ?? random.map(() => Math.random() * 256);
  const hex = bytes.map((byte) => byte.toString(16).padStart(2, "0")).join("");
  const time = unix.toString(16).padStart(12, "0");
  return `${time.slice(0, 8)}-${time.slice(8)}-7${hex.slice(0, 3)}-${"89ab"[variant! & 3]}${hex.slice(3, 6)}-${hex.slice(6)}`;
}
