import { assertEquals } from "@std/assert";
import { withoutInternalMembers } from "../../tools/release/public_members.ts";

Deno.test("withoutInternalMembers() removes whole members, and keeps their neighbours", () => {
  const declarations = `/** @internal */ export interface Context {
  /** Kept. */ readonly a: number;
  /** @internal Why. */ b?: {
    readonly c: string;
  } | undefined;
}
export declare class Client {
  /**
   * Programs call connect() instead.
   * @internal
   */ constructor(context: Context);
  /** @internal */ get d(): number;
  close(): void;
}
`;
  assertEquals(
    withoutInternalMembers(declarations),
    `/** @internal */ export interface Context {
  /** Kept. */ readonly a: number;
}
export declare class Client {
  protected constructor();
  close(): void;
}
`,
  );
});
