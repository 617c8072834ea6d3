import js from "@eslint/js";
import { defineConfig } from "eslint/config";
import ts from "typescript-eslint";

export default defineConfig(
    { ignores: ["**/dist"] },
    js.configs.recommended,
    { rules: { eqeqeq: "error", "max-len": ["error", { code: 140, comments: 120 }] } },
    {
        files: ["**/*.ts"],
        extends: [ts.configs.strictTypeChecked, ts.configs.stylisticTypeChecked],
        languageOptions: { parserOptions: { projectService: true } },
        rules: {
            "@typescript-eslint/explicit-function-return-type": ["error", { allowExpressions: true }],
            "@typescript-eslint/no-confusing-void-expression": ["error", { ignoreArrowShorthand: true }],
            "@typescript-eslint/restrict-template-expressions": ["error", { allowNumber: true }],
        },
    },
    // It imports generated files, so only `run programs` can check its types.
    { files: ["conformance/typed.ts"], extends: [ts.configs.disableTypeChecked] },
    { files: ["test/*.js"], languageOptions: { globals: { AbortController: "readonly", AbortSignal: "readonly", URL: "readonly" } } },
);
