/** @jsxRuntime automatic */
/** @jsxImportSource preact */
import type { VNode } from "preact";
import { useCallback, useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Moment } from "./moment.ts";
import { cross, type Point, ring } from "./ring.ts";
import { ReplicaNode } from "./replica_node.tsx";
import { type Scene, useFrames, useShown } from "./scene.ts";
import { StagePainter } from "./stage_painter.ts";

/** The properties of the ring of members. */
export interface StageProps {
  /** The cluster, and the point in time. */
  readonly scene: Scene;
  /** The name of the selected member. */
  readonly selected: string | null;
  /** Called when the user selects a member. */
  readonly onSelect: (name: string) => void;
  /** Called with the links that a drawn line crosses. Omit it to disable drawing. */
  readonly onCut?: (links: readonly (readonly [string, string])[]) => void;
}

/** A shorter line is treated as a click. */
const KNIFE_MIN = 0.05;

/** The ring of members and the messages between them. */
export function Stage({ scene, selected, onSelect, onCut }: StageProps): VNode {
  const { moment } = useShown(scene);
  const canvas = useRef<HTMLCanvasElement>(null);
  const [painter, setPainter] = useState<StagePainter | null>(null);
  useEffect(() => setPainter(new StagePainter(canvas.current!)), []);
  const isVisible = useRef(true);
  useEffect(() => {
    const observer = new IntersectionObserver((entries) => {
      isVisible.current = entries[entries.length - 1].isIntersecting;
    });
    observer.observe(canvas.current!);
    return () => observer.disconnect();
  }, []);
  const knife = useRef<[Point, Point] | null>(null);
  const motion = useMemo(() => matchMedia("(prefers-reduced-motion: reduce)"), []);

  useFrames(useCallback((nowMs) => {
    const atMs = scene.playhead.at(nowMs);
    const now = scene.history.at(atMs);
    if (painter === null || now === null || !isVisible.current) return;
    const flights = scene.history.flightsAt(atMs);
    painter.paint({ moment: now, flights, atMs, knife: knife.current, isStill: motion.matches });
  }, [painter, scene]));

  const pointAt = ({ clientX, clientY }: PointerEvent): Point => {
    const { left, top, width, height } = canvas.current!.getBoundingClientRect();
    return { x: (clientX - left) / width, y: (clientY - top) / height };
  };
  const begin = (event: PointerEvent) => {
    if (onCut === undefined) return;
    canvas.current!.setPointerCapture(event.pointerId);
    knife.current = [pointAt(event), pointAt(event)];
  };
  const move = (event: PointerEvent) => {
    if (knife.current !== null) knife.current = [knife.current[0], pointAt(event)];
  };
  const end = () => {
    const line = knife.current;
    knife.current = null;
    if (line === null || moment === null) return;
    const links = linksAcross(moment, line);
    if (links.length > 0) onCut?.(links);
  };

  const places = ring(moment?.replicas.length ?? 0);
  return (
    <div class={onCut === undefined ? "stage" : "stage can-cut"}>
      <canvas
        ref={canvas}
        aria-hidden="true"
        onPointerDown={begin}
        onPointerMove={move}
        onPointerUp={end}
        onPointerCancel={() => knife.current = null}
      />
      {moment?.replicas.map((replica, i) => (
        <ReplicaNode
          key={replica.name}
          replica={replica}
          place={places[i]}
          isSelected={replica.name === selected}
          onSelect={onSelect}
        />
      ))}
    </div>
  );
}

/** The links that a line crosses. */
function linksAcross(
  { replicas }: Moment,
  [from, to]: readonly [Point, Point],
): [string, string][] {
  if (Math.hypot(to.x - from.x, to.y - from.y) < KNIFE_MIN) return [];
  const places = ring(replicas.length);
  return replicas.flatMap((a, i) =>
    replicas.slice(i + 1).flatMap((b, j): [string, string][] =>
      cross(places[i], places[i + 1 + j], from, to) ? [[a.name, b.name]] : []
    )
  );
}
