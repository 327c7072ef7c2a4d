import { requirePackage } from "./require_package.ts";

export const { z } = requirePackage("zod");
