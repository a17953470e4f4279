/** Paints a landscape in the browser, so that the repository needs no photo. */
import type { Page } from "playwright-core";

export interface TestFile {
  readonly name: string;
  readonly mimeType: string;
  readonly buffer: Buffer;
}

export async function photo(page: Page, name: string, width: number, height: number): Promise<TestFile> {
  const url = await page.evaluate(paint, { width, height });
  return { name, mimeType: "image/jpeg", buffer: Buffer.from(url.slice(url.indexOf(",") + 1), "base64") };
}

function paint({ width, height }: { width: number; height: number }): string {
  const canvas = Object.assign(document.createElement("canvas"), { width, height });
  const context = canvas.getContext("2d");
  if (!context) throw new Error("the browser has no 2D canvas");
  const shore = height * 0.62;
  const sky = context.createLinearGradient(0, 0, 0, shore);
  for (const [at, colour] of ["#3f5fa8", "#c98bb0", "#ffd2a0"].entries()) sky.addColorStop(at / 2, colour);
  context.fillStyle = sky;
  context.fillRect(0, 0, width, height);
  context.fillStyle = "#fff4d6";
  context.arc(width * 0.68, shore * 0.56, height * 0.06, 0, 7);
  context.fill();
  ["#a986b3", "#6d659f", "#39456f"].forEach((colour, ridge) => {
    const ridgeAt = (x: number) => [1, 2.3, 5.1, 11, 23].reduce((sum, wave) => sum + Math.sin((x / width) * 6 * wave + ridge * 2.4 * wave + 3) / wave ** 1.15, 0);
    context.beginPath();
    context.moveTo(0, shore);
    for (let x = 0; x <= width; x += 4) context.lineTo(x, shore * (0.62 + ridge * 0.135) - ridgeAt(x) * height * (0.075 - ridge * 0.022));
    context.lineTo(width, shore);
    context.fillStyle = colour;
    context.fill();
  });
  const above = Object.assign(document.createElement("canvas"), { width, height });
  above.getContext("2d")?.drawImage(canvas, 0, 0);
  for (let y = 0; y < height - shore; y += 2) context.drawImage(above, 0, shore - y * 1.3 - 3, width, 2, Math.sin(y * 0.4) * y * 0.04 - 20, shore + y, width + 40, 3);
  context.fillStyle = "#1d356640";
  context.fillRect(0, shore, width, height);
  return canvas.toDataURL("image/jpeg", 0.98);
}
