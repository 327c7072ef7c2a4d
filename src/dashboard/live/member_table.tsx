import type { VNode } from "preact";
import { escapeMisleading } from "../../base/key_text.ts";
import { formatBytes } from "../../base/format_bytes.ts";
import type { MemberView } from "./member_view.ts";
import { formatCount } from "../ui/units.ts";

export interface MemberTableProps {
  readonly members: readonly MemberView[];
  /** The names of further members, whose state is unknown. */
  readonly unpolled: readonly string[];
  /** The name of the highlighted member. */
  readonly selected: string | null;
}

/** The members with their roles and progress. */
export function MemberTable({ members, unpolled, selected }: MemberTableProps): VNode {
  return (
    <section class="members" aria-labelledby="members-title">
      <h2 id="members-title">Members</h2>
      <div class="table-scroll">
        <table>
          <thead>
            <tr>
              <th scope="col">Name</th>
              <th scope="col">Role</th>
              <th scope="col" class="number">Term</th>
              <th scope="col" class="number">Applied</th>
              <th scope="col" class="number">Lag</th>
              <th scope="col" class="number">Size</th>
              <th scope="col" class="number">Read replicas</th>
              <th scope="col">Client URL</th>
            </tr>
          </thead>
          <tbody>
            {members.map((member) => (
              <Row key={member.name} member={member} isSelected={member.name === selected} />
            ))}
          </tbody>
        </table>
      </div>
      {unpolled.length > 0 && (
        <p class="hint">
          Behind a proxy, the page does not poll the other members: {unpolled.join(", ")}.
        </p>
      )}
    </section>
  );
}

interface RowProps {
  readonly member: MemberView;
  readonly isSelected: boolean;
}

function Row({ member, isSelected }: RowProps) {
  const { fullName, state, role, term, appliedIndex, lagEntries, dbBytes, url } = member;
  const isRunning = state === "running";
  const problem = member.isForbidden
    ? `blocks this origin: add ${location.origin} to --cors`
    : state;
  return (
    <tr aria-current={isSelected}>
      <th scope="row" class={state}>{escapeMisleading(fullName)}</th>
      <td>{isRunning ? role : problem}</td>
      <td class="number" data-label="term">{term}</td>
      <td class="number" data-label="applied">{appliedIndex}</td>
      <td class="number" data-label="lag">{isRunning ? formatCount(lagEntries) : "–"}</td>
      <td class="number" data-label="size">{dbBytes === null ? "–" : formatBytes(dbBytes)}</td>
      <td class="number" data-label="read replicas">{member.readReplicaCount ?? "–"}</td>
      <td>
        {url === ""
          ? "in this browser"
          : <a href={`${url.replace(/\/$/, "")}/`}>{escapeMisleading(url)}</a>}
      </td>
    </tr>
  );
}
