/** @jsxRuntime automatic */
/** @jsxImportSource preact */
import type { VNode } from "preact";
import type { ReplicaView } from "./moment.ts";
import type { Point } from "./ring.ts";
import { termColor } from "./palette.ts";

export interface ReplicaNodeProps {
  readonly replica: ReplicaView;
  readonly place: Point;
  readonly isSelected: boolean;
  readonly onSelect: (name: string) => void;
}

/** One member in the ring, coloured by its term. The leader is filled. */
export function ReplicaNode({ replica, place, isSelected, onSelect }: ReplicaNodeProps): VNode {
  const { name, state, role, term } = replica;
  const what = state === "running" ? role : state;
  return (
    <button
      type="button"
      class={`replica ${state} ${role}`}
      style={{
        left: `${100 * place.x}%`,
        top: `${100 * place.y}%`,
        "--term": `var(${termColor(term)})`,
      }}
      aria-pressed={isSelected}
      onClick={() => onSelect(name)}
    >
      <span class="name">{name}</span> <span class="what">{what}</span>{" "}
      <span class="term">term {term}</span>
    </button>
  );
}
