// `../src/tx.ts` says what each function does. It also words all that goes wrong, in the methods that this file calls.
#include "tx.h"

#include "engine.h"
#include "internals.h"
#include "native.h"
#include "shape.h"

JSValue tx;
static uint32_t changes;

JSValue call_tx(JSContext *context, const char *method, int count, JSValueConst *arguments) {
    return JS_Invoke(context, tx, JS_NewAtom(context, method), count, arguments);
}

static JSValue refuse(JSContext *context, const char *reason) {
    return call_tx(context, "refuse", 1, (JSValue[]){JS_NewString(context, reason)});
}

JSValue end_by_exception(JSContext *context) {
    JSValue thrown = JS_GetException(context);
    call_tx(context, "end", 1, &thrown);
    JS_FreeValue(context, thrown);
    return JS_EXCEPTION;
}

// A rule that could catch the errors of `tx` would go on with half of its changes (Z32).
static const Id *id_in(JSContext *context, JSValueConst value) {
    size_t length;
    const Id *id = (const Id *)bytes_in_string(value, &length);
    if (!id || length <= ID_HEAD_BYTES || length > sizeof *id || id->zero || id->kind >= KINDS || !kinds[id->kind].state) {
        JS_ThrowTypeError(context, "this is no id: take one from an event or a state, or make it with the domain's `id`");
        fail_by_exception();
    }
    return id;
}

// Each reader has ended before the next `get`.
static uint8_t found_state[VALUE_ROOM_BYTES];
static uint32_t gets;

static int get(const Id *id) {
    gets++;
    return engine_get(id->kind, (size_t)id->bytes, (size_t)found_state, 0);
}

static JSValue read_state(JSContext *context, const Id *id, const uint8_t *bytes, size_t length, bool freezes) {
    Reader reader = {.context = context, .form = kinds[id->kind].form, .at = bytes, .end = bytes + length, .freezes = freezes};
    JSValue state = read_value(&reader, kinds[id->kind].state);
    if (reader.has_failed || reader.at < reader.end) {
        fail("a stored state does not fit its type");
    }
    return state;
}

// What a function of `tx` returns.
static JSValue frozen_state(JSContext *context, const Id *id, const uint8_t *bytes, size_t length) {
    return is_result_dropped(context) ? JS_UNDEFINED : read_state(context, id, bytes, length, true);
}

// Returns the length.
static int write_state(JSContext *context, const Id *id, JSValueConst state, uint8_t *room) {
    int length = encode(context, kinds[id->kind].state, kinds[id->kind].form, state, room);
    if (length < 0) {
        fail_by_exception();
    }
    return length;
}

NATIVE(find) {
    const Id *id = id_in(context, arguments[0]);
    int length = get(id);
    return length < 0 ? JS_NULL : frozen_state(context, id, found_state, length);
}

NATIVE(get) {
    JSValue state = native_find(context, self, count, arguments);
    return JS_IsNull(state) ? refuse(context, "not_found") : state;
}

enum { EXISTS = 258 };

NATIVE(create) {
    uint8_t room[VALUE_ROOM_BYTES];
    const Id *id = id_in(context, arguments[0]);
    int length = write_state(context, id, arguments[1], room);
    int reason = engine_create(id->kind, (size_t)id->bytes, (size_t)room, length);
    if (reason) {
        return refuse(context, reason == EXISTS ? "exists" : "wrong_id");
    }
    changes++;
    return frozen_state(context, id, room, length);
}

// Its room must not lie on the stack while the author's function runs.
NOT_INLINED static JSValue put(JSContext *context, const Id *id, JSValueConst state, uint32_t gets_then) {
    uint8_t room[VALUE_ROOM_BYTES];
    int length = write_state(context, id, state, room);
    // The engine changes the entity of the last `get`, and the rules may have read another one meanwhile.
    if (gets != gets_then) {
        get(id);
    }
    engine_put((size_t)room, length, 0, 0);
    return frozen_state(context, id, room, length);
}

NATIVE(update) {
    const Id *id = id_in(context, arguments[0]);
    int length = get(id);
    if (length < 0) {
        return refuse(context, "not_found");
    }
    uint32_t gets_then = gets;
    uint32_t changes_then = changes;
    JSValue state = read_state(context, id, found_state, length, false);
    JSValue result = JS_Call(context, arguments[1], JS_UNDEFINED, 1, &state);
    if (JS_IsException(result)) {
        end_by_exception(context);
    } else {
        bool has_changed_other = changes++ != changes_then;
        JSValue returned = result;
        JSValue checked[] = {JS_NewBool(context, has_changed_other), returned, state};
        bool is_sound = (!has_changed_other && !JS_IsObject(returned)) || !JS_IsException(call_tx(context, "checkUpdate", 3, checked));
        result = is_sound ? put(context, id, state, gets_then) : JS_EXCEPTION;
        JS_FreeValue(context, returned);
    }
    JS_FreeValue(context, state);
    return result;
}

NATIVE(remove) {
    JSValue state = native_get(context, self, count, arguments);
    if (!JS_IsException(state)) {
        engine_remove(0, 0, 0, 0);
        changes++;
    }
    return state;
}

NATIVE(require) {
    return JS_ToBool(context, arguments[0]) ? JS_UNDEFINED : call_tx(context, "refuse", 1, arguments + 1);
}

NATIVE(existed) {
    const Id *id = id_in(context, arguments[0]);
    return JS_NewBool(context, engine_existed(id->kind, (size_t)id->bytes, 0, 0));
}

NATIVE(expect) {
    const Id *id = id_in(context, arguments[0]);
    engine_expect(id->kind, (size_t)id->bytes, 0, 0);
    return JS_UNDEFINED;
}

enum { CALLER_BYTES = 32 };

NATIVE(caller) {
    char name[CALLER_BYTES];
    int length = engine_caller((size_t)name, 0, 0, 0);
    return length < 0 ? JS_NULL : JS_NewStringLen(context, name, length);
}

NATIVE(fits) {
    return JS_NewBool(context, engine_fits(number_in(arguments[0]), number_in(arguments[1]), 0, 0));
}

NATIVE(mark) {
    return JS_NewInt32(context, engine_mark(0, 0, 0, 0));
}

NATIVE(undo) {
    // The engine forgets its last `get`.
    gets++;
    engine_undo(number_in(arguments[0]), 0, 0, 0);
    return JS_UNDEFINED;
}

void add_tx_functions(JSContext *context, JSValueConst native) {
    LISTED(find, 1);
    LISTED(get, 1);
    LISTED(create, 2);
    LISTED(update, 2);
    LISTED(remove, 1);
    LISTED(require, 2);
    LISTED(existed, 1);
    LISTED(expect, 1);
    LISTED(caller, 0);
    LISTED(fits, 2);
    LISTED(mark, 0);
    LISTED(undo, 1);
}
