import js from "@eslint/js"

export default [
  js.configs.recommended,
  // The compiler of types knows all names of browsers.
  { rules: { "no-undef": "off", eqeqeq: "error", "no-var": "error", "prefer-const": "error" } },
]
