/** Files that are dragged onto the page. */
import { defined } from "chatcells/ui";

const hasFiles = (event: DragEvent): boolean => event.dataTransfer?.types.includes("Files") === true;

/** Outside a drop area, the browser would replace the page with the file. */
export function ignoreStrayDrops(): void {
  addEventListener("drop", (event) => hasFiles(event) && event.preventDefault());
  addEventListener("dragover", (event) => {
    if (!hasFiles(event) || event.defaultPrevented) return;
    event.preventDefault();
    defined(event.dataTransfer).dropEffect = "none";
  });
}

export interface DropTarget {
  readonly takesFiles: boolean;
  attach(files: readonly File[]): void;
}

/** `area` has the class `dropping` while files are held over it. */
export function acceptDrops(area: HTMLElement, target: DropTarget): void {
  area.addEventListener("dragover", (event) => {
    if (!hasFiles(event) || !target.takesFiles) return;
    event.preventDefault();
    area.classList.add("dropping");
  });
  area.addEventListener("dragleave", (event) => {
    if (!area.contains(event.relatedTarget as Node | null)) area.classList.remove("dropping");
  });
  area.addEventListener("drop", (event) => {
    area.classList.remove("dropping");
    if (hasFiles(event) && target.takesFiles) target.attach([...defined(event.dataTransfer).files]);
  });
}
