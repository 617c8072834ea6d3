// `TextEncoder` and `TextDecoder`, which QuickJS lacks. Its functions for URIs know UTF-8.

/** The library of ES2023 does not declare this. */
type Text = string & { toWellFormed(): string };

export class TextEncoder {
    readonly encoding = "utf-8";

    encode(text = ""): Uint8Array {
        const bytes = encodeURIComponent((text as Text).toWellFormed()).match(/%..|./g) ?? [];
        return Uint8Array.from(bytes, (byte) => (byte.length === 1 ? byte.charCodeAt(0) : parseInt(byte.slice(1), 16)));
    }
}

export class TextDecoder {
    readonly encoding = "utf-8";

    constructor(
        label = "utf-8",
        private readonly options: { ignoreBOM?: boolean } = {},
    ) {
        if (!/^utf-?8$/i.test(label)) {
            throw new RangeError("rules can decode only UTF-8");
        }
    }

    /** It throws for bytes that are no UTF-8. */
    decode(input: ArrayBuffer | ArrayBufferView = new ArrayBuffer(0)): string {
        const bytes = ArrayBuffer.isView(input) ? new Uint8Array(input.buffer, input.byteOffset, input.byteLength) : new Uint8Array(input);
        const text = decodeURIComponent(Array.from(bytes, (byte) => `%${byte.toString(16).padStart(2, "0")}`).join(""));
        return this.options.ignoreBOM ? text : text.replace(/^\ufeff/, "");
    }
}
