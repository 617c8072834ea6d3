// Nothing here is freed, because the engine resets the memory.
#include "rules.h"

#include "internals.h"
#include "native.h"
#include "shape.h"
#include "tx.h"

static const Shape *events;
// By the numbers of the events.
static const Shape *responses[UINT8_MAX + 1];
static const Shape *timer;
static JSValue rules;
// By their kinds. Sweeps lie there by their numbers.
static JSValue timers;
static JSValue sweeps;
static JSAtom now_name;
static JSAtom rejection_name;

NATIVE(rules) {
    tx = JS_DupValue(context, arguments[0]);
    events = shape_in(arguments[1]);
    rules = JS_DupValue(context, arguments[2]);
    return JS_UNDEFINED;
}

NATIVE(responses) {
    for (size_t at = 0; at < events->count && at <= UINT8_MAX; at++) {
        responses[at] = shape_in(JS_GetPropertyUint32(context, arguments[0], at));
    }
    return JS_UNDEFINED;
}

NATIVE(hooks) {
    timer = shape_in(arguments[0]);
    timers = JS_DupValue(context, arguments[1]);
    sweeps = JS_DupValue(context, arguments[2]);
    return JS_UNDEFINED;
}

// The reason for an event that these rules do not know, as after `--back`.
enum { MALFORMED = 256 };

int decide(JSContext *context, uint8_t *room, size_t bytes, uint64_t now, JSValue *otherwise) {
    Reader reader = {.context = context, .form = IN_EVENT, .at = room + 1, .end = room + bytes};
    bool is_known = bytes > 0 && room[0] < events->count;
    JSValue arguments[] = {tx, is_known ? read_value(&reader, events->parts[room[0]].shape) : JS_NULL};
    if (!is_known || reader.has_failed || reader.at < reader.end) {
        *otherwise = JS_NewInt32(context, MALFORMED);
        return -1;
    }
    uint8_t event = room[0];
    JSValue rule = JS_GetPropertyUint32(context, rules, event);
    JS_SetProperty(context, tx, now_name, bytes_to_bigint(context, (uint8_t *)&now, sizeof now, false));
    JSValue answer = JS_Call(context, rule, JS_UNDEFINED, 2, arguments);
    JSValue thrown = JS_IsException(answer) ? JS_GetException(context) : property_of(context, tx, rejection_name);
    if (JS_IsException(answer) || !JS_IsNull(thrown)) {
        *otherwise = call_script("rejected", 2, (JSValue[]){thrown, JS_NewInt32(context, event)});
        return -1;
    }
    int length = encode(context, responses[event], STORED, answer, room);
    if (length < 0) {
        *otherwise = call_script("misfit", 2, (JSValue[]){rule, JS_GetException(context)});
    }
    return length;
}

// The last byte of a name is its kind, and says whether the others are a hash. The state then begins with the id.
static uint8_t kind_in(const uint8_t *name) {
    return name[PLAIN_ID_BYTES - 1] % HASHED;
}

static int ask(JSContext *context, JSValueConst hook, const Shape *answer, uint8_t *room, size_t bytes) {
    if (!JS_ToBool(context, hook)) {
        return -1;
    }
    const Kind *kind = &kinds[kind_in(room)];
    bool is_hashed = room[PLAIN_ID_BYTES - 1] & HASHED;
    size_t id_at = is_hashed && kind->key ? PLAIN_ID_BYTES + 1 : kind->id_at;
    size_t fields_at = PLAIN_ID_BYTES + (is_hashed ? 1 + room[PLAIN_ID_BYTES] : 0);
    Reader of_id = {.context = context, .form = STORED, .at = room + id_at, .end = room + bytes};
    Reader of_state = {.context = context, .form = kind->form, .at = room + fields_at, .end = room + bytes};
    JSValue arguments[] = {read_value(&of_id, &(Shape){.sort = ID, .size = kind_in(room)}), read_value(&of_state, kind->state)};
    if (of_id.has_failed || of_state.has_failed) {
        fail("a stored state does not fit its type");
    }
    JSValue returned = JS_Call(context, hook, JS_UNDEFINED, 2, arguments);
    if (!JS_IsException(returned) && !JS_ToBool(context, returned)) {
        return -1;
    }
    int length = JS_IsException(returned) ? -1 : encode(context, answer, IN_EVENT, returned, room);
    if (length < 0) {
        fail_by_exception();
    }
    return length;
}

int ask_timer(JSContext *context, uint8_t *room, size_t bytes) {
    return ask(context, JS_GetPropertyUint32(context, timers, kind_in(room)), timer, room, bytes);
}

int ask_sweep(JSContext *context, uint8_t *room, size_t bytes, uint32_t number) {
    JSValue of_kind = JS_GetPropertyUint32(context, sweeps, kind_in(room));
    return JS_IsObject(of_kind) ? ask(context, JS_GetPropertyUint32(context, of_kind, number), events, room, bytes) : -1;
}

void add_rule_functions(JSContext *context, JSValueConst native) {
    now_name = JS_NewAtom(context, "now");
    rejection_name = JS_NewAtom(context, "rejection");
    LISTED(rules, 3);
    LISTED(responses, 1);
    LISTED(hooks, 3);
}
