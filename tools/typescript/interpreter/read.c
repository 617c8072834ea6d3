// From typed bytes to values.
#include <string.h>

#include "internals.h"
#include "shape.h"

// The bytes behind the end read as zeros, so only the first caller need look at `has_failed`.
static const uint8_t *take(Reader *reader, size_t length) {
    static uint8_t zeros[VALUE_BYTES_MAX];
    if (length > (size_t)(reader->end - reader->at)) {
        reader->has_failed = true;
        return zeros;
    }
    reader->at += length;
    return reader->at - length;
}

static uint32_t take_number(Reader *reader, size_t length) {
    const uint8_t *bytes = take(reader, length);
    uint32_t number = 0;
    while (length-- > 0) {
        number = number << 8 | bytes[length];
    }
    return number;
}

static uint32_t take_at_most(Reader *reader, size_t length, uint32_t most) {
    uint32_t number = take_number(reader, length);
    if (number > most) {
        reader->has_failed = true;
        return 0;
    }
    return number;
}

static JSValue read_number(Reader *reader, const Shape *shape) {
    bool is_signed = shape->sort == SIGNED;
    if (shape->size <= 4) {
        uint32_t number = take_number(reader, shape->size);
        int unused = 32 - 8 * shape->size;
        return JS_NewInt64(reader->context, is_signed ? (int32_t)(number << unused) >> unused : (int64_t)number);
    }
    if (shape->size == 8 || reader->form != COMPACT) {
        return bytes_to_bigint(reader->context, take(reader, shape->size), shape->size, is_signed);
    }
    __uint128_t number = 0;
    size_t length = take_at_most(reader, 1, sizeof number);
    memcpy(&number, take(reader, length), length);
    if (is_signed) {
        number = number >> 1 ^ -(number & 1);
    }
    return bytes_to_bigint(reader->context, (uint8_t *)&number, sizeof number, is_signed);
}

static JSValue read_uuid(Reader *reader) {
    const uint8_t *bytes = take(reader, UUID_BYTES);
    uint8_t text[36];
    uint8_t *end = text;
    for (size_t at = 0; at < UUID_BYTES; at++) {
        if (begins_group(at)) {
            *end++ = '-';
        }
        *end++ = "0123456789abcdef"[bytes[at] >> 4];
        *end++ = "0123456789abcdef"[bytes[at] & 15];
    }
    return bytes_to_string(reader->context, text, sizeof text);
}

static JSValue read_text(Reader *reader, const Shape *shape) {
    size_t length = take_at_most(reader, length_bytes(shape), shape->size);
    if (length == 0 && shape->sort == LABEL) {
        return read_uuid(reader);
    }
    return JS_NewStringLen(reader->context, (const char *)take(reader, length), length);
}

static void pass_key(Reader *reader, const Shape *shape) {
    if (shape->sort == TUPLE) {
        for (size_t at = 0; at < shape->count; at++) {
            pass_key(reader, shape->parts[at].shape);
        }
    } else if (shape->sort == TEXT || shape->sort == LABEL) {
        size_t length = take_at_most(reader, 1, shape->size);
        take(reader, length == 0 && shape->sort == LABEL ? UUID_BYTES : length);
    } else {
        take(reader, shape->size);
    }
}

static JSValue read_id(Reader *reader, uint8_t kind) {
    const uint8_t *from = reader->at;
    bool has_text = false;
    if (kinds[kind].key) {
        pass_key(reader, kinds[kind].key);
    } else {
        has_text = take(reader, PLAIN_ID_BYTES)[PLAIN_ID_BYTES - 1] & HASHED && reader->form == IN_EVENT;
    }
    size_t length = reader->at - from;
    if (has_text) {
        take(reader, take_number(reader, 1));
    }
    if (length > ID_ROOM_BYTES) {
        reader->has_failed = true;
        return JS_NULL;
    }
    Id id;
    id.kind = kind;
    memcpy(id.bytes, from, length);
    return bytes_to_string(reader->context, (uint8_t *)&id, 1 + length);
}

static JSValue read_items(Reader *reader, const Shape *shape) {
    size_t count = shape->sort == LIST ? take_at_most(reader, length_bytes(shape), shape->size) : shape->size;
    JSValue items = JS_NewArray(reader->context);
    for (size_t at = 0; at < count; at++) {
        JSValue item = read_value(reader, shape->parts[shape->sort == TUPLE ? at : 0].shape);
        JS_SetPropertyUint32(reader->context, items, at, item);
    }
    return items;
}

static JSValue read_struct(Reader *reader, const Shape *shape) {
    JSValue object = new_object_like(reader->context, shape->model);
    for (size_t at = 0; at < shape->count && (at < shape->size || reader->at < reader->end); at++) {
        fill_property(object, at, read_value(reader, shape->parts[at].shape));
    }
    return object;
}

static JSValue read_variant(Reader *reader, const Shape *shape) {
    const Part *variant = &shape->parts[take_at_most(reader, 1, shape->count - 1)];
    if (variant->shape->sort == UNIT) {
        return JS_AtomToString(reader->context, variant->name);
    }
    JSValue object = JS_NewObject(reader->context);
    JS_DefinePropertyValue(reader->context, object, variant->name, read_value(reader, variant->shape), JS_PROP_C_W_E);
    return object;
}

JSValue read_value(Reader *reader, const Shape *shape) {
    switch (shape->sort) {
    case UNIT:
        return JS_NULL;
    case BOOL:
        return JS_NewBool(reader->context, take_number(reader, 1));
    case UNSIGNED:
    case SIGNED:
        return read_number(reader, shape);
    case UUID:
        return read_uuid(reader);
    case TEXT:
    case LABEL:
        return read_text(reader, shape);
    case ID:
        return read_id(reader, shape->size);
    case OPTION:
        return take_number(reader, 1) ? read_value(reader, shape->parts[0].shape) : JS_NULL;
    case LIST:
    case ARRAY:
    case TUPLE:
        return read_items(reader, shape);
    case STRUCT:
        return read_struct(reader, shape);
    case ENUM:
        return read_variant(reader, shape);
    }
}
