import js from "@eslint/js";

const readonly = (...names) => Object.fromEntries(names.map((name) => [name, "readonly"]));

// For the dashboard and its tests. Paths are relative to the root of the repository.
export default [
  js.configs.recommended,
  { files: ["web/ui/*.js"], rules: { "no-undef": "off" } }, // tsc checks names
  {
    files: ["e2e/browser/*.js"],
    languageOptions: {
      sourceType: "commonjs",
      globals: readonly("btoa", "Buffer", "console", "document", "fetch", "localStorage", "navigator", "performance", "process", "sessionStorage", "setTimeout", "URL"),
    },
  },
  { files: ["e2e/node/*.mjs"], rules: { "no-undef": "off" } }, // tsc checks names
];
