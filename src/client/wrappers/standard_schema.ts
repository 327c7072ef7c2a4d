/**
 * The Standard Schema interface, which Zod, Valibot and ArkType implement. Ref:
 * https://standardschema.dev
 */

/** A Standard Schema, as implemented by Zod, Valibot and ArkType, with input `I` and output `T`. */
export interface StandardSchema<I, T = I> {
  /** The properties defined by the standard. */
  readonly "~standard": {
    /** The version of the standard. */
    readonly version: 1;
    /** The name of the schema library. */
    readonly vendor: string;
    /** Validates a value. */
    readonly validate: (value: unknown) => Validation<T> | Promise<Validation<T>>;
    /** The input and output types. */
    readonly types?: { readonly input: I; readonly output: T } | undefined;
  };
}

/** The result of a validation. */
export interface Validation<T> {
  /** The output, if the value is valid. */
  readonly value?: T;
  /** The errors, if the value is invalid. */
  readonly issues?: readonly ValidationIssue[] | undefined;
}

/** One validation error. */
export interface ValidationIssue {
  /** The error message. */
  readonly message: string;
  /** The path to the invalid property. */
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/**
 * Validates a value and returns the schema's output.
 * @throws {TypeError} listing all issues
 */
export function checkedBy<T>(schema: StandardSchema<unknown, T>, value: unknown): T {
  const result = schema["~standard"].validate(value);
  if ("then" in result) {
    throw new TypeError("Asynchronous schemas are not supported");
  }
  if (result.issues === undefined) return result.value as T;
  const issues = result.issues.map(({ message, path = [] }) => {
    const keys = path.map((step) => String(typeof step === "object" ? step.key : step));
    return [keys.join("."), message].filter(Boolean).join(": ");
  });
  throw new TypeError(`The value does not match its schema: ${issues.join("; ")}`);
}
