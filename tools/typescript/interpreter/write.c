// From values to typed bytes. Nothing is rounded, cut or converted: a value that does not fit is an error (Z18).
#include <ctype.h>
#include <math.h>
#include <stdarg.h>
#include <string.h>

#include "internals.h"
#include "shape.h"

static bool misfit(Writer *writer, JSValueConst value, const char *format, ...) {
    char remedy[160];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(remedy, sizeof remedy, format, arguments);
    va_end(arguments);
    JSContext *context = writer->context;
    const char *field = writer->field == JS_ATOM_NULL ? "value" : JS_AtomToCString(context, writer->field);
    const char *found = JS_IsArray(value) ? "this array"
                        : JS_IsObject(value) || JS_IsSymbol(value) ? "this object"
                        : JS_IsString(value) ? "this string"
                                             : JS_ToCString(context, value);
    JS_ThrowTypeError(context, "`%s` cannot be %.50s%s: %s", field, found, JS_IsBigInt(value) ? "n" : "", remedy);
    return false;
}

static bool put(Writer *writer, const void *bytes, size_t length) {
    if (length > (size_t)(writer->end - writer->at)) {
        JS_ThrowRangeError(writer->context, "a value takes more than %d bytes", VALUE_BYTES_MAX);
        return false;
    }
    memcpy(writer->at, bytes, length);
    writer->at += length;
    return true;
}

static bool put_number(Writer *writer, uint32_t number, size_t length) {
    return put(writer, &number, length);
}

static bool is_nothing(JSValueConst value) {
    return JS_IsNull(value) || JS_IsUndefined(value);
}

static bool write_number(Writer *writer, const Shape *shape, JSValueConst value) {
    int64_t span = (int64_t)1 << 8 * shape->size;
    int64_t least = shape->sort == SIGNED ? -span / 2 : 0;
    double number = NAN;
    if (JS_IsNumber(value)) {
        JS_ToFloat64(writer->context, &number, value);
    }
    if (!(number >= least && number < least + span)) {
        return misfit(writer, value, "it takes a number from %lld to %lld", least, least + span - 1);
    }
    if (number != trunc(number)) {
        return misfit(writer, value, "it takes a whole number. Count in the smallest unit, or round it yourself");
    }
    return put_number(writer, (int64_t)number, shape->size);
}

static bool write_bigint(Writer *writer, const Shape *shape, JSValueConst value) {
    bool is_signed = shape->sort == SIGNED;
    if (!JS_IsBigInt(value)) {
        return misfit(writer, value, "it takes a bigint. Count in the smallest unit, such as 1250n for 12.50");
    }
    __uint128_t number = 0;
    if (!bigint_to_bytes(value, (uint8_t *)&number, shape->size, is_signed)) {
        return misfit(writer, value, "it has %d bits and %s sign", 8 * shape->size, is_signed ? "a" : "no");
    }
    size_t length = shape->size;
    if (length == 8 || writer->form != COMPACT) {
        return put(writer, &number, length);
    }
    if (is_signed) {
        number = number << 1 ^ -(number >> 127);
    }
    while (length > 0 && ((uint8_t *)&number)[length - 1] == 0) {
        length--;
    }
    return put_number(writer, length, 1) && put(writer, &number, length);
}

static uint8_t digit_of(char letter) {
    return isdigit(letter) ? letter - '0' : tolower(letter) - 'a' + 10;
}

static bool parse_uuid(const char *text, size_t length, uint8_t *bytes) {
    if (length != 32 && length != 36) {
        return false;
    }
    for (size_t at = 0; at < UUID_BYTES; at++, text += 2) {
        if ((length == 36 && begins_group(at) && *text++ != '-') || !isxdigit(text[0]) || !isxdigit(text[1])) {
            return false;
        }
        bytes[at] = digit_of(text[0]) << 4 | digit_of(text[1]);
    }
    return true;
}

static bool write_utf8(Writer *writer, const Shape *shape, JSValueConst value, const char *text, size_t length) {
    uint8_t uuid[UUID_BYTES];
    if (shape->sort != TEXT && parse_uuid(text, length, uuid)) {
        return (shape->sort == UUID || put_number(writer, 0, 1)) && put(writer, uuid, sizeof uuid);
    }
    if (shape->sort == UUID) {
        return misfit(writer, value, "it takes a UUID");
    }
    size_t least = shape->sort == LABEL;
    if (length < least || length > shape->size) {
        return misfit(writer, value, "it takes %zu to %u bytes of UTF-8, and these are %zu", least, shape->size, length);
    }
    for (size_t at = 0; at < length; at++) {
        bool is_surrogate = (uint8_t)text[at] == 0xed && (uint8_t)text[at + 1] >= 0xa0;
        if (text[at] == 0 || is_surrogate) {
            return misfit(writer, value, "it has a NUL, or a character that was cut in two");
        }
    }
    return put_number(writer, length, length_bytes(shape)) && put(writer, text, length);
}

static bool write_text(Writer *writer, const Shape *shape, JSValueConst value) {
    if (!JS_IsString(value)) {
        return misfit(writer, value, "it takes a string");
    }
    size_t length;
    const char *text = JS_ToCStringLen(writer->context, &length, value);
    bool fits = write_utf8(writer, shape, value, text, length);
    JS_FreeCString(writer->context, text);
    return fits;
}

static bool write_id(Writer *writer, uint8_t kind, JSValueConst value) {
    Id id;
    int length = string_to_bytes(writer->context, value, (uint8_t *)&id, sizeof id) - 1;
    if (length < 1 || id.kind != kind) {
        return misfit(writer, value, "it takes the id of an entity of kind %d", kind);
    }
    bool has_text = writer->form == IN_EVENT && !kinds[kind].key && id.bytes[length - 1] & HASHED;
    return put(writer, id.bytes, length) && (!has_text || put_number(writer, 0, 1));
}

// It takes the value over. A getter may have thrown.
static bool write_part(Writer *writer, const Shape *shape, JSValue value) {
    bool fits = !JS_IsException(value) && write_value(writer, shape, value);
    JS_FreeValue(writer->context, value);
    return fits;
}

static bool write_items(Writer *writer, const Shape *shape, JSValueConst value) {
    bool is_list = shape->sort == LIST;
    int64_t count = 0;
    if (!JS_IsArray(value) || JS_GetLength(writer->context, value, &count) || count > shape->size ||
        (!is_list && count < shape->size)) {
        return misfit(writer, value, "it takes an array of %s%u items", is_list ? "at most " : "", shape->size);
    }
    bool fits = !is_list || put_number(writer, count, length_bytes(shape));
    for (size_t at = 0; fits && at < count; at++) {
        const Shape *item = shape->parts[shape->sort == TUPLE ? at : 0].shape;
        fits = write_part(writer, item, JS_GetPropertyUint32(writer->context, value, at));
    }
    return fits;
}

static bool write_struct(Writer *writer, const Shape *shape, JSValueConst value) {
    if (!JS_IsObject(value)) {
        return misfit(writer, value, "it takes an object");
    }
    JSAtom outer = writer->field;
    // Added fields without a value take no bytes at the end.
    uint8_t *end = writer->at;
    for (size_t at = 0; at < shape->count; at++) {
        writer->field = shape->parts[at].name;
        JSValue field = JS_GetProperty(writer->context, value, writer->field);
        bool is_needed = at < shape->size || !is_nothing(field);
        if (!write_part(writer, shape->parts[at].shape, field)) {
            return false;
        }
        end = is_needed ? writer->at : end;
    }
    writer->at = end;
    writer->field = outer;
    return true;
}

// The string itself, or the only property of an object.
static JSAtom name_of_variant(JSContext *context, JSValueConst value) {
    JSPropertyEnum *properties;
    uint32_t count;
    if (!JS_IsObject(value) || JS_GetOwnPropertyNames(context, &properties, &count, value, JS_GPN_STRING_MASK)) {
        return JS_IsString(value) ? JS_ValueToAtom(context, value) : JS_ATOM_NULL;
    }
    JSAtom name = count == 1 ? JS_DupAtom(context, properties[0].atom) : JS_ATOM_NULL;
    JS_FreePropertyEnum(context, properties, count);
    return name;
}

static bool write_variant(Writer *writer, const Shape *shape, JSValueConst value) {
    JSAtom name = name_of_variant(writer->context, value);
    // The shape keeps the names of its variants alive.
    JS_FreeAtom(writer->context, name);
    for (size_t at = 0; at < shape->count; at++) {
        const Part *variant = &shape->parts[at];
        if (variant->name == name && (JS_IsObject(value) || variant->shape->sort == UNIT)) {
            JSValue held = JS_IsObject(value) ? JS_GetProperty(writer->context, value, name) : JS_NULL;
            return put_number(writer, at, 1) && write_part(writer, variant->shape, held);
        }
    }
    return misfit(writer, value, "it takes one of its variants, as \"name\" or as { name: fields }");
}

bool write_value(Writer *writer, const Shape *shape, JSValueConst value) {
    switch (shape->sort) {
    case UNIT:
        return true;
    case BOOL:
        return JS_IsBool(value) ? put_number(writer, JS_ToBool(writer->context, value), 1)
                                : misfit(writer, value, "it takes true or false");
    case UNSIGNED:
    case SIGNED:
        return shape->size <= 4 ? write_number(writer, shape, value) : write_bigint(writer, shape, value);
    case UUID:
    case TEXT:
    case LABEL:
        return write_text(writer, shape, value);
    case ID:
        return write_id(writer, shape->size, value);
    case OPTION:
        return is_nothing(value) ? put_number(writer, 0, 1)
                                 : put_number(writer, 1, 1) && write_value(writer, shape->parts[0].shape, value);
    case LIST:
    case ARRAY:
    case TUPLE:
        return write_items(writer, shape, value);
    case STRUCT:
        return write_struct(writer, shape, value);
    case ENUM:
        return write_variant(writer, shape, value);
    }
}
