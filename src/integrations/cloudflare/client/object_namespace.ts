import { invalidArgument } from "../../../client/calls/arguments.ts";
import { isStub, type ObjectStub } from "./object_stub.ts";

/** The binding of a `KvorumObject` class, such as `env.KVORUM`. */
export interface ObjectNamespace {
  /** Returns the ID of the object with this name. */
  idFromName(name: string): object;
  /** Returns a new stub. */
  get(id: object, options?: object): ObjectStub;
  /** Returns the namespace of the objects that stay in a jurisdiction. */
  jurisdiction(name: string): ObjectNamespace;
}

/** Where Cloudflare runs an object. */
export interface ObjectPlacement {
  /** Keeps the object in a jurisdiction, such as `"eu"`. One name is another object in each. */
  readonly jurisdiction?: string | undefined;
  /**
   * The region in which to create the object, such as `"weur"`. It does not move an existing one.
   */
  readonly locationHint?: string | undefined;
}

/** A stub appears to have every method, and a namespace of `ctx.exports` is also a function. */
export function isNamespace(value: unknown): value is ObjectNamespace {
  return !isStub(value) && typeof Object(value).idFromName === "function";
}

/**
 * Returns a function that makes new stubs of one object.
 * @throws {TypeError} if `nameOrId` is neither a string nor an ID
 */
export function stubsOf(
  binding: ObjectNamespace,
  nameOrId: unknown,
  { jurisdiction, locationHint }: ObjectPlacement,
): () => ObjectStub {
  // Safety: the platform converts any value to a name, so all missing tenants would share one
  // object.
  if (typeof nameOrId !== "string" && !isObjectId(nameOrId)) {
    throw invalidArgument("second argument", nameOrId, "the object's name or ID");
  }
  return () => {
    const namespace = jurisdiction === undefined ? binding : binding.jurisdiction(jurisdiction);
    const id = typeof nameOrId === "string" ? namespace.idFromName(nameOrId) : nameOrId;
    return namespace.get(id, { locationHint });
  };
}

function isObjectId(value: unknown): value is object {
  return typeof Object(value).equals === "function";
}
