/** Translation. The English text is its own key, with `{name}` for each value. */

export type Values = Readonly<Record<string, string | number>>;
export type Translate = (text: string, values?: Values) => string;
/** Translations by their English text. A function can choose a plural form. A missing text stays English. */
export type Catalog = Readonly<Record<string, string | ((values: Values) => string)>>;

export function translator(catalog: Catalog): Translate {
  return (text, values = {}) => {
    const entry = Object.hasOwn(catalog, text) ? catalog[text] : undefined;
    const template = typeof entry === "function" ? entry(values) : (entry ?? text);
    return template.replace(/\{(\w+)\}/g, (field, name: string) => String(values[name] ?? field));
  };
}

export const english: Translate = translator({});

/** Marks a text that is translated later, so that the list of all texts has it. */
export function phrase(text: string): string {
  return text;
}

/** A failure whose message is written for users. */
export class UserError extends Error {
  readonly text: string;
  readonly values: Values;

  constructor(text: string, values: Values = {}, options?: ErrorOptions) {
    super(english(text, values), options);
    this.text = text;
    this.values = values;
  }
}
