import client from "./client.config.js";

export default [
    ...client,
    { files: ["*/test/**/*.ts"], rules: { "@typescript-eslint/explicit-function-return-type": "off" } },
];
