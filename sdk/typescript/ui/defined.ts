/** For a value that the types cannot prove to be there. Unlike `!`, it fails at the place of the mistake. */
export function defined<T>(value: T | null | undefined): T {
  if (value === null || value === undefined) throw new TypeError("a required value is missing");
  return value;
}
