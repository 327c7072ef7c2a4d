/**
 * The YAML parser, for loading on demand. Why not `import("yaml")`: the package is CommonJS, and a
 * dynamic import of it has only a default export once it is bundled.
 */
export { parseAllDocuments, visit } from "yaml";
