#include "native.h"

#include <stdlib.h>
#include <string.h>

#include "internals.h"
#include "shape.h"

// `engine/docs/reference/module-interface.md` says what each does.
#define IMPORT(name) \
    __attribute__((import_module("assize"), import_name(#name))) int engine_##name(size_t, size_t, size_t, size_t)

IMPORT(get);
IMPORT(put);
IMPORT(create);
IMPORT(remove);
IMPORT(existed);
IMPORT(expect);
IMPORT(fits);
IMPORT(scan);
IMPORT(next);
IMPORT(mark);
IMPORT(undo);
IMPORT(fail);
IMPORT(log);

#define NATIVE(name) static JSValue native_##name(JSContext *context, JSValueConst self, int count, JSValueConst *arguments)

Kind kinds[KINDS];

_Noreturn void fail(const char *text) {
    engine_fail((size_t)text, strlen(text), 0, 0);
    __builtin_trap();
}

static size_t number_in(JSValueConst value) {
    return JS_VALUE_GET_TAG(value) == JS_TAG_INT ? (size_t)JS_VALUE_GET_INT(value) : (size_t)JS_VALUE_GET_FLOAT64(value);
}

static const Shape *shape_in(JSValueConst value) {
    return (const Shape *)number_in(value);
}

// False after it has thrown an error.
static bool take_id(JSContext *context, JSValueConst value, Id *id) {
    if (string_to_bytes(context, value, (uint8_t *)id, sizeof *id) < 2 || id->kind >= KINDS || !kinds[id->kind].state) {
        JS_ThrowTypeError(context, "this is no id: take one from an event or a state, or make it with the domain's `id`");
        return false;
    }
    return true;
}

// Returns the length, or -1 after it has thrown an error.
static int encode(JSContext *context, const Shape *shape, Form form, JSValueConst value, uint8_t *room) {
    Writer writer = {.context = context, .form = form, .at = room, .end = room + VALUE_BYTES_MAX};
    return write_value(&writer, shape, value) ? writer.at - room : -1;
}

NATIVE(shape) {
    int64_t parts;
    JS_GetLength(context, arguments[2], &parts);
    Shape *shape = js_malloc(context, sizeof(Shape) + parts * sizeof(Part));
    shape->sort = number_in(arguments[0]);
    shape->size = number_in(arguments[1]);
    shape->model = shape->sort == STRUCT ? JS_NewObject(context) : JS_NULL;
    shape->count = parts;
    for (size_t at = 0; at < parts; at++) {
        shape->parts[at].shape = shape_in(JS_GetPropertyUint32(context, arguments[2], at));
        shape->parts[at].name = JS_ValueToAtom(context, JS_GetPropertyUint32(context, arguments[3], at));
        if (shape->sort == STRUCT) {
            JS_DefinePropertyValue(context, shape->model, shape->parts[at].name, JS_NULL, JS_PROP_C_W_E);
        }
    }
    return JS_NewInt32(context, (size_t)shape);
}

NATIVE(kind) {
    kinds[number_in(arguments[0]) % KINDS] =
        (Kind){.key = shape_in(arguments[1]), .state = shape_in(arguments[2]), .form = number_in(arguments[3])};
    return JS_UNDEFINED;
}

NATIVE(encode) {
    uint8_t room[VALUE_BYTES_MAX];
    int length = encode(context, shape_in(arguments[0]), number_in(arguments[1]), arguments[2], room);
    return length < 0 ? JS_EXCEPTION : bytes_to_string(context, room, length);
}

NATIVE(decode) {
    uint8_t room[VALUE_BYTES_MAX];
    int length = string_to_bytes(context, arguments[2], room, sizeof room);
    int from = number_in(arguments[3]);
    if (length < from) {
        return JS_UNDEFINED;
    }
    Reader reader = {.context = context, .form = number_in(arguments[1]), .at = room + from, .end = room + length};
    JSValue value = read_value(&reader, shape_in(arguments[0]));
    if (reader.has_failed || (reader.form == IN_EVENT && reader.at < reader.end)) {
        JS_FreeValue(context, value);
        return JS_UNDEFINED;
    }
    return value;
}

// Each reader has ended before the next `get`.
static uint8_t found_state[VALUE_BYTES_MAX];
static JSValue found_id;

static int get(JSContext *context, JSValueConst value, const Id *id) {
    JS_FreeValue(context, found_id);
    found_id = JS_DupValue(context, value);
    return engine_get(id->kind, (size_t)id->bytes, (size_t)found_state, 0);
}

NATIVE(find) {
    Id id;
    if (!take_id(context, arguments[0], &id)) {
        return JS_EXCEPTION;
    }
    int length = get(context, arguments[0], &id);
    if (length < 0) {
        return JS_NULL;
    }
    Reader reader = {.context = context, .form = kinds[id.kind].form, .at = found_state, .end = found_state + length};
    JSValue state = read_value(&reader, kinds[id.kind].state);
    if (reader.has_failed || reader.at < reader.end) {
        fail("a stored state does not fit its type");
    }
    return state;
}

// Takes an id and a state. Returns as `encode` does.
static int take_entity(JSContext *context, JSValueConst *arguments, Id *id, uint8_t *room) {
    if (!take_id(context, arguments[0], id)) {
        return -1;
    }
    return encode(context, kinds[id->kind].state, kinds[id->kind].form, arguments[1], room);
}

NATIVE(put) {
    Id id;
    uint8_t room[VALUE_BYTES_MAX];
    int length = take_entity(context, arguments, &id, room);
    if (length < 0) {
        return JS_EXCEPTION;
    }
    // The engine changes the entity of the last `get`, and the rules may have read another one meanwhile.
    if (JS_VALUE_GET_PTR(found_id) != JS_VALUE_GET_PTR(arguments[0])) {
        get(context, arguments[0], &id);
    }
    engine_put((size_t)room, length, 0, 0);
    return JS_UNDEFINED;
}

NATIVE(create) {
    Id id;
    uint8_t room[VALUE_BYTES_MAX];
    int length = take_entity(context, arguments, &id, room);
    return length < 0 ? JS_EXCEPTION : JS_NewInt32(context, engine_create(id.kind, (size_t)id.bytes, (size_t)room, length));
}

NATIVE(remove) {
    engine_remove(0, 0, 0, 0);
    return JS_UNDEFINED;
}

NATIVE(existed) {
    Id id;
    return take_id(context, arguments[0], &id) ? JS_NewBool(context, engine_existed(id.kind, (size_t)id.bytes, 0, 0)) : JS_EXCEPTION;
}

NATIVE(expect) {
    Id id;
    if (!take_id(context, arguments[0], &id)) {
        return JS_EXCEPTION;
    }
    engine_expect(id.kind, (size_t)id.bytes, 0, 0);
    return JS_UNDEFINED;
}

NATIVE(fits) {
    return JS_NewBool(context, engine_fits(number_in(arguments[0]), number_in(arguments[1]), 0, 0));
}

NATIVE(scan) {
    uint8_t request[VALUE_BYTES_MAX];
    int length = string_to_bytes(context, arguments[1], request, sizeof request);
    return JS_NewInt32(context, engine_scan(number_in(arguments[0]), (size_t)request, length, 0));
}

NATIVE(next) {
    uint8_t room[ID_ROOM_BYTES] = {0};
    if (!engine_next(number_in(arguments[0]), JS_ToBool(context, arguments[1]), (size_t)room, 0)) {
        return JS_NULL;
    }
    Reader reader = {.context = context, .form = STORED, .at = room, .end = room + sizeof room};
    return read_value(&reader, shape_in(arguments[2]));
}

NATIVE(mark) {
    return JS_NewInt32(context, engine_mark(0, 0, 0, 0));
}

NATIVE(undo) {
    engine_undo(number_in(arguments[0]), 0, 0, 0);
    return JS_UNDEFINED;
}

NATIVE(fail) {
    fail(JS_ToCString(context, arguments[0]));
}

NATIVE(log) {
    size_t length;
    const char *text = JS_ToCStringLen(context, &length, arguments[0]);
    engine_log((size_t)text, length, 0, 0);
    JS_FreeCString(context, text);
    return JS_UNDEFINED;
}

// QuickJS passes `undefined` for those of so many arguments that a call lacks.
#define LISTED(name, arguments) JS_SetPropertyStr(context, native, #name, JS_NewCFunction(context, native_##name, #name, arguments))

JSValue new_native(JSContext *context) {
    JSValue native = JS_NewObject(context);
    found_id = JS_NULL;
    LISTED(shape, 4);
    LISTED(kind, 4);
    LISTED(encode, 3);
    LISTED(decode, 4);
    LISTED(find, 1);
    LISTED(put, 2);
    LISTED(create, 2);
    LISTED(remove, 0);
    LISTED(existed, 1);
    LISTED(expect, 1);
    LISTED(fits, 2);
    LISTED(scan, 2);
    LISTED(next, 3);
    LISTED(mark, 0);
    LISTED(undo, 1);
    LISTED(fail, 1);
    LISTED(log, 1);
    return native;
}
