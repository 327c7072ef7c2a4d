import { codeOf } from "../../storage/file/file_error.ts";

/**
 * Handles the error of a path that does not exist, and rethrows any other.
 * @param codes The error codes that count as missing.
 */
export function ifMissing<T>(result: T, codes = ["ENOENT"]): (error: unknown) => T {
  return (error) => {
    if (codes.includes(codeOf(error))) return result;
    throw error;
  };
}
