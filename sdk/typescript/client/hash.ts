/** A 32-bit hash that detects a store that returns other bytes than it got. It is part of the stored format. React Native has no `crypto`. */
export function hashOf(bytes: ArrayBuffer): number {
  const { byteLength } = bytes;
  let hash = byteLength;
  // By words, because Hermes interprets this loop.
  for (const part of [new Int32Array(bytes, 0, byteLength >> 2), new Uint8Array(bytes, byteLength & ~3)]) {
    for (const word of part) hash = Math.imul(hash ^ (hash >>> 15) ^ word, 0x5bd1e995);
  }
  return hash;
}
