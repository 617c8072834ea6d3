// This file includes QuickJS itself, to reach its static functions.
#include <quickjs.c>

#include "internals.h"

JSValue bytes_to_string(JSContext *context, const uint8_t *bytes, size_t length) {
    return js_new_string8_len(context, (const char *)bytes, length);
}

int string_to_bytes(JSContext *context, JSValueConst value, uint8_t *room, size_t room_bytes) {
    if (!JS_IsString(value)) {
        return -1;
    }
    JSValue flat = JS_ToString(context, value);
    JSString *string = JS_VALUE_GET_STRING(flat);
    int length = string->is_wide_char || string->len > room_bytes ? -1 : (int)string->len;
    if (length > 0) {
        memcpy(room, str8(string), length);
    }
    JS_FreeValue(context, flat);
    return length;
}

// The limb that continues a number in two's complement.
static js_limb_t limb_above(js_limb_t limb) {
    return (js_slimb_t)limb < 0 ? ~(js_limb_t)0 : 0;
}

JSValue bytes_to_bigint(JSContext *context, const uint8_t *bytes, size_t length, bool is_signed) {
    js_limb_t limbs[16 / sizeof(js_limb_t) + 1];
    size_t top = length / sizeof(js_limb_t);
    memcpy(limbs, bytes, length);
    limbs[top] = is_signed ? limb_above(limbs[top - 1]) : 0;
    while (top > 0 && limbs[top] == limb_above(limbs[top - 1])) {
        top--;
    }
    if (top == 0) {
        return __JS_NewShortBigInt(context, (js_slimb_t)limbs[0]);
    }
    JSBigInt *number = js_bigint_new(context, top + 1);
    memcpy(number->tab, limbs, (top + 1) * sizeof(js_limb_t));
    return JS_MKPTR(JS_TAG_BIG_INT, number);
}

bool bigint_to_bytes(JSValueConst value, uint8_t *bytes, size_t length, bool is_signed) {
    JSBigIntBuf room;
    bool is_short = JS_VALUE_GET_TAG(value) == JS_TAG_SHORT_BIG_INT;
    JSBigInt *number = is_short ? js_bigint_set_short(&room, value) : JS_VALUE_GET_PTR(value);
    size_t limbs = length / sizeof(js_limb_t);
    js_limb_t top = number->tab[number->len - 1];
    for (size_t at = 0; at < limbs; at++) {
        js_limb_t limb = at < number->len ? number->tab[at] : limb_above(top);
        memcpy(bytes + at * sizeof limb, &limb, sizeof limb);
    }
    // A positive number whose highest bit is set has one more limb, which is zero.
    return is_signed ? number->len <= limbs : limb_above(top) == 0 && number->len - (top == 0) <= limbs;
}

JSValue new_object_like(JSContext *context, JSValueConst model) {
    JSObject *object = JS_VALUE_GET_OBJ(model);
    return JS_NewObjectFromShape(context, js_dup_shape(object->shape), JS_CLASS_OBJECT, object->prop);
}

void fill_property(JSValueConst object, size_t place, JSValue value) {
    JS_VALUE_GET_OBJ(object)->prop[place].u.value = value;
}

enum { USUAL_BLOCK_BYTES_MAX = 256, COLLECTED_AFTER_BYTES = 2 << 20 };

void prepare_heap(JSRuntime *runtime) {
    JS_RunGC(runtime);
    JS_SetGCThreshold(runtime, runtime->malloc_state.malloc_size + COLLECTED_AFTER_BYTES);
    // Fill the scattered holes. One further block begins an empty arena, and keeps it from being freed.
    for (int size = 0; arena_block_sizes[size] <= USUAL_BLOCK_BYTES_MAX; size++) {
        size_t bytes = arena_block_sizes[size] - sizeof(JSMallocBlockHeader);
        while (!list_empty(&runtime->arena_state.free_arena_list[size])) {
            js_arena_malloc(runtime, bytes);
        }
        js_arena_malloc(runtime, bytes);
    }
}
