import { requirePackage } from "./require_package.ts";

export const {
  array,
  fallback,
  number,
  object,
  optional,
  picklist,
  pipe,
  string,
  transform,
  unknown,
} = requirePackage("valibot");
