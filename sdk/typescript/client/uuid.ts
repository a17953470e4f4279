/** Message ids: UUIDs of version 7, which sort by the time they were made. */
export function uuid(unix: number): string {
  const [variant, ...bytes] = crypto.getRandomValues(new Uint8Array(10));
  const hex = bytes.map((byte) => byte.toString(16).padStart(2, "0")).join("");
  const time = unix.toString(16).padStart(12, "0");
  return `${time.slice(0, 8)}-${time.slice(8)}-7${hex.slice(0, 3)}-${"89ab"[variant! & 3]}${hex.slice(3, 6)}-${hex.slice(6)}`;
}
