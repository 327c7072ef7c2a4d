import { requirePackage } from "./require_package.ts";

export default requirePackage("./fast-check.cjs");
