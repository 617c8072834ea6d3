// Makes values in the region. Each function that returns NULL or false has changed nothing, and QuickJS takes over.
//
// The collector of cycles does not know these objects, and takes what they hold for alive. An object has a shape of
// its own, because finding a shared one costs more, and nothing that an event has found lasts to the next.

enum { FIRST_CAPACITY = 4, FIRST_GROWTH = 4 };

static inline JSValue value_of(JSObject *object) {
    return JS_MKPTR(JS_TAG_OBJECT, object);
}

// The properties lie behind the object.
static inline JSObject *new_object_of(JSClassID class_id, JSShape *shape) {
    size_t bytes = shape->prop_size * sizeof(JSProperty);
    JSObject *object = region_take(sizeof(JSObject) + sizeof(JSMallocBlockHeader) + bytes);
    if (object) {
        object->class_id = class_id;
        object->extensible = true;
        object->shape = shape;
        object->prop = with_header(object + 1, bytes);
    }
    return object;
}

// The capacity is a power of two.
static inline JSShape *new_shape(JSObject *prototype, uint32_t capacity) {
    JSShape *shape = region_block(get_shape_size(capacity, capacity));
    if (shape) {
        init_list_head(&shape->header.link);
        JS_GC_TYPE(shape) = JS_GC_OBJ_TYPE_SHAPE;
        shape->prop_hash_mask = capacity - 1;
        shape->prop_size = capacity;
        shape->proto = prototype;
    }
    return shape;
}

static inline JSObject *new_object(JSValueConst prototype) {
    JSShape *shape = new_shape(JS_VALUE_GET_OBJ(prototype), FIRST_CAPACITY);
    return shape ? new_object_of(JS_CLASS_OBJECT, shape) : NULL;
}

// The object has a shape of its own with room, and lacks the name.
static inline void append_property(JSObject *object, JSAtom name, uint32_t flags, JSProperty property) {
    JSShape *shape = object->shape;
    uint32_t place = shape->prop_count;
    uint32_t *chain = prop_hash_end(shape) - 1 - hash_atom(name, shape->prop_hash_mask, 0);
    get_shape_prop(shape)[place] = (JSShapeProperty){.hash_next = *chain, .flags = flags, .atom = name};
    object->prop[place] = property;
    *chain = shape->prop_count = place + 1;
}

static no_inline bool reshape(JSObject *object, uint32_t wanted) {
    JSShape *old = object->shape;
    JSProperty *properties = object->prop;
    uint32_t capacity = wanted <= FIRST_CAPACITY ? FIRST_CAPACITY : FIRST_CAPACITY * FIRST_GROWTH;
    while (capacity < wanted) {
        capacity *= 2;
    }
    JSShape *shape = new_shape(old->proto, capacity);
    JSProperty *room = region_block(capacity * sizeof(JSProperty));
    if (!room) {
        return false;
    }
    object->shape = shape;
    object->prop = room;
    JSShapeProperty *names = get_shape_prop(old);
    for (int at = 0; at < old->prop_count; at++) {
        if (names[at].atom != JS_ATOM_NULL) {
            append_property(object, names[at].atom, names[at].flags, properties[at]);
        }
    }
    return true;
}

// Gives the object a shape of its own with room for so many further properties.
static inline bool reserve_properties(JSObject *object, uint32_t further) {
    JSShape *shape = object->shape;
    uint32_t wanted = shape->prop_count + further;
    return (!shape->is_hashed && wanted <= (uint32_t)shape->prop_size) || reshape(object, wanted);
}

// The object, if it takes new properties without any further effect.
static inline JSObject *plain_object(JSValueConst value) {
    JSObject *object = JS_VALUE_GET_OBJ(value);
    return JS_IsObject(value) && object->class_id == JS_CLASS_OBJECT && object->extensible && !object->is_prototype ? object : NULL;
}

// As in a literal. The object is plain, and has room.
static inline bool define_property(JSObject *object, JSAtom name, JSValue value) {
    JSProperty *property;
    JSShapeProperty *known = find_own_property(&property, object, name);
    if (!known) {
        append_property(object, name, JS_PROP_C_W_E, (JSProperty){.u.value = value});
    } else if (known->flags == JS_PROP_C_W_E) {
        property->u.value = value;
    } else {
        return false;
    }
    return true;
}

// Whether it has only values under names that are strings.
static inline bool is_record(JSRuntime *runtime, JSValueConst value) {
    JSObject *object = JS_VALUE_GET_OBJ(value);
    if (!JS_IsObject(value) || object->class_id != JS_CLASS_OBJECT || object->shape->deleted_prop_count) {
        return false;
    }
    JSShapeProperty *name = get_shape_prop(object->shape);
    for (JSShapeProperty *end = name + object->shape->prop_count; name < end; name++) {
        if ((name->flags & (JS_PROP_TMASK | JS_PROP_ENUMERABLE)) != JS_PROP_ENUMERABLE || __JS_AtomIsTaggedInt(name->atom) ||
            runtime->atom_array[name->atom]->atom_type != JS_ATOM_TYPE_STRING) {
            return false;
        }
    }
    return true;
}

// For `{ ...source }`, and for the rest of a pattern. After false the target may have some of the properties.
static no_inline bool spread(JSRuntime *runtime, JSValueConst to, JSValueConst from, JSValueConst excluded) {
    JSObject *target = plain_object(to);
    JSObject *source = JS_VALUE_GET_OBJ(from);
    if (!target || !is_record(runtime, from) || !reserve_properties(target, source->shape->prop_count)) {
        return false;
    }
    JSShapeProperty *names = get_shape_prop(source->shape);
    for (int at = 0; at < source->shape->prop_count; at++) {
        JSProperty *unused;
        bool is_excluded = JS_IsObject(excluded) && find_own_property(&unused, JS_VALUE_GET_OBJ(excluded), names[at].atom);
        if (!is_excluded && !define_property(target, names[at].atom, source->prop[at].u.value)) {
            return false;
        }
    }
    return true;
}

// Its items are 0, and the caller sets them.
static inline JSObject *new_array(JSContext *context, uint32_t count) {
    uint32_t capacity = max_uint32(count, FIRST_CAPACITY);
    JSValue *items = region_block(min_uint32(capacity, REGION_BYTES) * sizeof(JSValue));
    JSObject *array = new_object_of(JS_CLASS_ARRAY, context->array_shape);
    if (array) {
        array->is_exotic = true;
        array->fast_array = true;
        array->u.array.u.values = items;
        array->u.array.u1.size = capacity;
        array->u.array.count = count;
        array->prop[0].u.value = js_int32(count);
    }
    return array;
}

// The array, if it has its items in a row.
static inline JSObject *dense_array(JSValueConst value) {
    JSObject *array = JS_VALUE_GET_OBJ(value);
    return JS_IsObject(value) && array->class_id == JS_CLASS_ARRAY && array->fast_array ? array : NULL;
}

// That of an arrow function, which has `length` and `name`.
static JSShape *function_shape;

static no_inline JSValue new_closure(JSContext *context, JSValue constant, JSVarRef **outer, JSStackFrame *frame) {
    JSFunctionBytecode *code = JS_VALUE_GET_PTR(constant);
    bool is_plain = code->func_kind == JS_FUNC_NORMAL && !code->has_prototype && !__JS_AtomIsTaggedInt(code->func_name);
    JSObject *function = is_plain ? new_object_of(JS_CLASS_BYTECODE_FUNCTION, function_shape) : NULL;
    if (!function) {
        return js_closure(context, constant, outer, frame);
    }
    function->prop[0].u.value = js_int32(code->defined_arg_count);
    function->prop[1].u.value = JS_AtomToString(context, code->func_name ?: JS_ATOM_empty_string);
    return js_closure2(context, value_of(function), code, outer, frame);
}

// False unless it is a bigint of at most 64 bits.
static inline bool as_int64(JSValueConst value, int64_t *number) {
    if (JS_VALUE_GET_TAG(value) == JS_TAG_SHORT_BIG_INT) {
        *number = JS_VALUE_GET_SHORT_BIG_INT(value);
        return true;
    }
    JSBigInt *large = JS_VALUE_GET_PTR(value);
    if (JS_VALUE_GET_TAG(value) != JS_TAG_BIG_INT || large->len != 2) {
        return false;
    }
    memcpy(number, large->tab, sizeof *number);
    return true;
}

static inline JSValue new_bigint(JSContext *context, int64_t number) {
    if (number == (int32_t)number) {
        return __JS_NewShortBigInt(context, number);
    }
    JSBigInt *large = region_block(sizeof(JSBigInt) + sizeof number);
    if (!large) {
        return JS_NewBigInt64(context, number);
    }
    large->len = 2;
    memcpy(large->tab, &number, sizeof number);
    return JS_MKPTR(JS_TAG_BIG_INT, large);
}
