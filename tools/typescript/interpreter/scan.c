// `tx.scan`, and the loops over what it returns.
#include "engine.h"
#include "internals.h"
#include "native.h"
#include "shape.h"
#include "tx.h"

typedef struct Index Index;

struct Index {
    JSValue kind_name;
    JSValue name;
    const Shape *id;
    const Shape *equal;
    const Shape *order;
    const Index *next;
};

static const Index *indexes;

NATIVE(index) {
    Index *index = js_malloc(context, sizeof *index);
    // As atoms they are the very strings that the script has as constants.
    index->kind_name = JS_AtomToString(context, JS_ValueToAtom(context, arguments[0]));
    index->name = JS_AtomToString(context, JS_ValueToAtom(context, arguments[1]));
    index->id = shape_in(arguments[2]);
    index->equal = shape_in(arguments[3]);
    index->order = shape_in(arguments[4]);
    index->next = indexes;
    indexes = index;
    return JS_UNDEFINED;
}

static const Index *index_of(JSContext *context, JSValueConst kind, JSValueConst name) {
    for (const Index *index = indexes; index; index = index->next) {
        if ((index->name == name || JS_IsStrictEqual(context, index->name, name)) &&
            (index->kind_name == kind || JS_IsStrictEqual(context, index->kind_name, kind))) {
            return index;
        }
    }
    return NULL;
}

// The members of a range. Each bound that includes stands before its alternative.
enum { FROM, AFTER, THROUGH, BEFORE, REVERSE, MEMBERS };
static JSAtom member_names[MEMBERS];

// What `scan` returns has a request, and each loop over that a cursor of the engine.
enum { REQUEST_OR_CURSOR, ID_SHAPE, IS_REVERSED, PLACES };
static JSValue scan_model;
static JSValue cursor_model;

static JSValue new_scan(JSContext *context, JSValueConst model, JSValue request_or_cursor, JSValue id_shape, JSValue is_reversed) {
    JSValue scan = new_object_like(context, model);
    properties_of(scan)[REQUEST_OR_CURSOR] = request_or_cursor;
    properties_of(scan)[ID_SHAPE] = id_shape;
    properties_of(scan)[IS_REVERSED] = is_reversed;
    return scan;
}

static bool write_bound(Writer *writer, const Index *index, JSValueConst included, JSValueConst excluded) {
    *writer->at++ = JS_ToBool(writer->context, included) ? 1 : JS_ToBool(writer->context, excluded) ? 2 : 0;
    return writer->at[-1] == 0 || write_value(writer, index->order, writer->at[-1] == 1 ? included : excluded);
}

// False after an exception. `is_usual` says that the range needs no further check.
static bool read_range(JSContext *context, JSValueConst range, JSValue *members, bool *is_usual) {
    int unread = JS_IsUndefined(range) ? 0 : count_of_properties(range);
    for (int at = 0; at < MEMBERS && !JS_IsUndefined(range); at++) {
        members[at] = property_of(context, range, member_names[at]);
        if (JS_IsException(members[at])) {
            return false;
        }
        unread -= !JS_IsUndefined(members[at]);
    }
    *is_usual = unread == 0 && (JS_IsUndefined(members[FROM]) || JS_IsUndefined(members[AFTER])) &&
                (JS_IsUndefined(members[THROUGH]) || JS_IsUndefined(members[BEFORE]));
    return true;
}

static JSValue scan_of(JSContext *context, const Index *index, JSValueConst equal, JSValueConst *members) {
    static const Shape NAME = {.sort = TEXT, .size = UINT8_MAX};
    uint8_t room[VALUE_ROOM_BYTES];
    Writer writer = {.context = context, .form = STORED, .at = room, .end = room + VALUE_BYTES_MAX};
    if (!write_value(&writer, &NAME, index->name) || !write_value(&writer, index->equal, equal) ||
        !write_bound(&writer, index, members[FROM], members[AFTER]) || !write_bound(&writer, index, members[THROUGH], members[BEFORE])) {
        return JS_EXCEPTION;
    }
    JSValue request = bytes_to_string(context, room, writer.at - room);
    JSValue is_reversed = JS_NewBool(context, JS_ToBool(context, members[REVERSE]));
    return new_scan(context, scan_model, request, JS_NewInt32(context, (size_t)index->id), is_reversed);
}

NATIVE(scan) {
    JSValue members[MEMBERS] = {JS_UNDEFINED, JS_UNDEFINED, JS_UNDEFINED, JS_UNDEFINED, JS_UNDEFINED};
    const Index *index = index_of(context, arguments[0], arguments[1]);
    bool is_usual;
    bool is_sound = read_range(context, arguments[3], members, &is_usual) &&
                    ((index && is_usual) || !JS_IsException(call_tx(context, "checkScan", 4, arguments)));
    JSValue scan = is_sound ? scan_of(context, index, arguments[2], members) : JS_EXCEPTION;
    for (int at = 0; at < MEMBERS; at++) {
        JS_FreeValue(context, members[at]);
    }
    return JS_IsException(scan) ? end_by_exception(context) : scan;
}

static const JSValue *scan_in(JSContext *context, JSValueConst value, JSValueConst model) {
    if (!is_like(value, model)) {
        JS_ThrowTypeError(context, "this is no scan: give what `tx.scan` returns to `for … of`");
        fail_by_exception();
    }
    return properties_of(value);
}

NATIVE(begin) {
    const JSValue *scan = scan_in(context, self, scan_model);
    size_t length;
    const uint8_t *request = bytes_in_string(scan[REQUEST_OR_CURSOR], &length);
    int cursor = engine_scan(shape_in(scan[ID_SHAPE])->size, (size_t)request, length, 0);
    return new_scan(context, cursor_model, JS_NewInt32(context, cursor), scan[ID_SHAPE], scan[IS_REVERSED]);
}

static JSValue next_id(JSContext *context, JSValueConst self, int count, JSValueConst *arguments, int *is_done, int unused) {
    const JSValue *cursor = scan_in(context, self, cursor_model);
    static uint8_t room[ID_ROOM_BYTES];
    *is_done = !engine_next(JS_VALUE_GET_INT(cursor[REQUEST_OR_CURSOR]), JS_VALUE_GET_BOOL(cursor[IS_REVERSED]), (size_t)room, 0);
    Reader reader = {.context = context, .form = STORED, .at = room, .end = room + sizeof room};
    return *is_done ? JS_NULL : read_value(&reader, shape_in(cursor[ID_SHAPE]));
}

static JSValue new_model(JSContext *context, const JSCFunctionListEntry *method) {
    JSValue prototype = JS_NewObject(context);
    JS_SetPropertyFunctionList(context, prototype, method, 1);
    JSValue model = JS_NewObjectProto(context, prototype);
    for (int at = 0; at < PLACES; at++) {
        JS_DefinePropertyValue(context, model, JS_ValueToAtom(context, JS_NewSymbol(context, "", false)), JS_NULL, 0);
    }
    return model;
}

void add_scan_functions(JSContext *context, JSValueConst native) {
    static const char *const MEMBER_NAMES[] = {"from", "after", "through", "before", "reverse"};
    static const JSCFunctionListEntry BEGIN = JS_CFUNC_DEF("[Symbol.iterator]", 0, native_begin);
    static const JSCFunctionListEntry NEXT = JS_ITERATOR_NEXT_DEF("next", 0, next_id, 0);
    for (int at = 0; at < MEMBERS; at++) {
        member_names[at] = JS_NewAtom(context, MEMBER_NAMES[at]);
    }
    scan_model = new_model(context, &BEGIN);
    cursor_model = new_model(context, &NEXT);
    LISTED(index, 5);
    LISTED(scan, 4);
}
