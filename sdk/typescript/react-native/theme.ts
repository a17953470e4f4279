/** The colours and sizes of the components. Each text colour has a contrast of at least 4.5 to 1 on its backgrounds. */

export interface Theme {
  readonly background: string;
  /** Behind the messages. */
  readonly canvas: string;
  /** Fields, chips and pressed rows. */
  readonly field: string;
  readonly bubble: string;
  readonly ownBubble: string;
  readonly text: string;
  readonly muted: string;
  readonly line: string;
  readonly accent: string;
  /** Text on `accent` and on the `tints`. */
  readonly onAccent: string;
  readonly danger: string;
  readonly online: string;
  /** Seven colours for avatars and senders' names. */
  readonly tints: readonly string[];
  readonly fontSize: number;
  readonly fontFamily?: string;
  readonly radius: number;
}

export const lightTheme: Theme = {
  background: "#ffffff",
  canvas: "#edf1f3",
  field: "#e9eef0",
  bubble: "#ffffff",
  ownBubble: "#d3e8ef",
  text: "#15212a",
  muted: "#4f5f69",
  line: "#d9e0e4",
  accent: "#0f6078",
  onAccent: "#ffffff",
  danger: "#b3261e",
  online: "#1f8f4a",
  tints: ["#0f6078", "#a8421a", "#23703c", "#6944b5", "#ad2c62", "#2759b8", "#805a00"],
  fontSize: 16,
  radius: 18,
};

export const darkTheme: Theme = {
  ...lightTheme,
  background: "#151c21",
  canvas: "#0d1316",
  field: "#253037",
  bubble: "#212b32",
  ownBubble: "#1c4351",
  text: "#e7eef1",
  muted: "#aebcc4",
  line: "#2b373f",
  accent: "#86cbe0",
  onAccent: "#0b2028",
  danger: "#ffb4ab",
  online: "#5fd38b",
  tints: ["#86cbe0", "#f5ab85", "#8ad4a0", "#c3aef5", "#f5a0c2", "#9fbef7", "#e3c16f"],
};
