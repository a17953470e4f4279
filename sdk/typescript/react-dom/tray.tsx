/** The files of a draft, and the ways in which they get there. They are uploaded only with their message. */
import { type DragEvent, type ReactElement, useState } from "react";
import { useChat } from "../react/index.ts";
import { causeOf, type Draft, type DraftFile, describeFileFailure, fileSize, sendRestrictionOf } from "../ui/index.ts";
import { type Ui, useUi } from "./context.ts";
import { Icon, IconButton } from "./controls.tsx";
import { dataUrl, FileName, useLink } from "./files.tsx";
import { chosenFile } from "./prepare-file.ts";

export function attachFiles({ t, notify }: Ui, draft: Draft, files: Iterable<File>): void {
  try {
    draft.attach([...files].map(chosenFile));
  } catch (error) {
    notify(causeOf(error, t));
  }
}

export function Tray({ files, onRemove }: { files: readonly DraftFile[]; onRemove: (file: DraftFile) => void }): ReactElement {
  const { t } = useUi();
  const item = (entry: DraftFile): ReactElement => {
    const { key, name, size, file, error } = entry;
    return (
      <li key={key} className="upload" data-state={error ? "failed" : file ? "done" : "preparing"}>
        {file?.width ? <Preview image={file.thumb ?? file.id} /> : <span className="file-icon"><Icon name="file" /></span>}
        <span className="title">
          <FileName name={name} />
          <span className="hint" role="status">{error ? describeFileFailure(entry, t) : fileSize(size)}</span>
        </span>
        <IconButton icon="close" label={t("Remove {name}", { name })} onClick={() => onRemove(entry)} />
      </li>
    );
  };
  return <ul className="tray" aria-label={t("Attached files")}>{files.map(item)}</ul>;
}

function Preview({ image }: { image: Blob }): ReactElement {
  const { ref, src } = useLink<HTMLSpanElement>(() => dataUrl(image));
  return <span ref={ref} className="file-icon">{src && <img alt="" src={src} />}</span>;
}

interface DropProps {
  readonly className: string;
  readonly "data-hint": string;
  onDragOver(event: DragEvent): void;
  onDragLeave(event: DragEvent): void;
  onDrop(event: DragEvent): void;
}

/** The props of an element onto which files can be dropped. It has the class `dropping` while they are held over it. */
export function useDropArea(className: string, place: string, draft: Draft): DropProps {
  const [chat, ui, [isOver, setIsOver]] = [useChat(), useUi(), useState(false)];
  const accepts = (event: DragEvent): boolean => {
    const isAccepted = event.dataTransfer.types.includes("Files") && chat.features.includes("files") && draft.state.mode !== "edit" && !sendRestrictionOf(chat, place);
    if (isAccepted) event.preventDefault();
    return isAccepted;
  };
  return {
    className: isOver ? `${className} dropping` : className,
    "data-hint": ui.t("Drop files to attach them"),
    onDragOver: (event) => setIsOver(accepts(event)),
    onDragLeave: ({ currentTarget, relatedTarget }) => currentTarget.contains(relatedTarget as Node | null) || setIsOver(false),
    onDrop(event) {
      setIsOver(false);
      if (accepts(event)) attachFiles(ui, draft, event.dataTransfer.files);
    },
  };
}
