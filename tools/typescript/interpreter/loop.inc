// Runs the bytecode of QuickJS while the region is open, and so without counting references (Z37).
//
// It knows the usual instructions, and calls QuickJS for their rare cases. At any other instruction, at an exception, and
// once the region is full, it hands the frame to QuickJS's own loop, which finishes it as it resumes a generator.
//
// Only `pc` and `sp` change from turn to turn. The engine's compiler would copy each further variable at every turn.

// The instruction is done, and has neither called nor allocated anything.
#define DONE(length) \
    pc += length;    \
    continue

// The instruction goes on with something that may throw, or may fill the region. It ends with `break`.
#define CALLS(length) frame->cur_pc = pc += length

#define PUSH(value, length) \
    *sp++ = value;          \
    DONE(length)

// Takes so many operands, and pushes a result that may be an exception.
#define REPLACE(operands, result)       \
    value = result;                     \
    sp += 1 - (operands);               \
    sp[-1] = value;                     \
    has_thrown = JS_IsException(value); \
    break

// The instructions that read a variable, move a value there, or copy one.
#define VARIABLE(get, put, set, place, length) \
    case get:                                  \
        PUSH(place, length);                   \
    case put:                                  \
        place = *--sp;                         \
        DONE(length);                          \
    case set:                                  \
        place = sp[-1];                        \
        DONE(length)

// The same for one that may be unset.
#define CHECKED_VARIABLE(get, put, put_first, place) \
    case get:                                        \
        value = place;                               \
        REQUIRE(!JS_IsUninitialized(value));         \
        PUSH(value, 3);                              \
    case put:                                        \
        REQUIRE(!JS_IsUninitialized(place));         \
        place = *--sp;                               \
        DONE(3);                                     \
    case put_first:                                  \
        REQUIRE(JS_IsUninitialized(place));          \
        place = *--sp;                               \
        DONE(3)

// QuickJS runs this instruction unless the condition holds.
#define REQUIRE(condition)       \
    if (unlikely(!(condition))) \
    goto hand_over

#define COMPARISON(opcode, operator, otherwise)                                                   \
    case opcode:                                                                                  \
        if (as_integers(sp[-2], sp[-1], &left, &right)) {                                         \
            sp--;                                                                                 \
            sp[-1] = js_bool(left operator right);                                                \
            DONE(1);                                                                              \
        }                                                                                         \
        CALLS(1);                                                                                 \
        has_thrown = otherwise;                                                                   \
        sp--;                                                                                     \
        break

// Whether both are numbers of 32 bits, or both are bigints of 64.
static inline bool as_integers(JSValueConst one, JSValueConst other, int64_t *left, int64_t *right) {
    if (JS_VALUE_IS_BOTH_INT(one, other)) {
        *left = JS_VALUE_GET_INT(one);
        *right = JS_VALUE_GET_INT(other);
        return true;
    }
    return as_int64(one, left) && as_int64(other, right);
}

// Puts the result of two such integers in the place of the first. False if QuickJS must compute it.
static no_inline bool compute(JSContext *context, JSValue *sp, OPCodeEnum opcode) {
    int64_t left;
    int64_t right;
    int64_t result;
    if (!as_integers(sp[-2], sp[-1], &left, &right)) {
        return false;
    }
    bool is_number = JS_VALUE_GET_TAG(sp[-1]) == JS_TAG_INT;
    if (opcode == OP_add) {
        if (__builtin_add_overflow(left, right, &result)) return false;
    } else if (opcode == OP_sub) {
        if (__builtin_sub_overflow(left, right, &result)) return false;
    } else if (opcode == OP_mul) {
        // A product of numbers may be -0.
        if (left != (int32_t)left || right != (int32_t)right || (is_number && (left == 0 || right == 0))) return false;
        result = left * right;
    } else {
        if (is_number || right <= 0 || opcode == OP_pow) return false;
        result = opcode == OP_div ? left / right : left % right;
    }
    sp[-2] = is_number ? js_int64(result) : new_bigint(context, result);
    return true;
}

static inline bool is_true(JSContext *context, JSValue value) {
    return (uint32_t)JS_VALUE_GET_TAG(value) <= JS_TAG_UNDEFINED ? JS_VALUE_GET_INT(value) : JS_ToBoolFree(context, value);
}

static inline bool is_same(JSContext *context, JSValueConst one, JSValueConst other) {
    int tag = JS_VALUE_GET_TAG(other);
    if (one == other) {
        return one != JS_NAN;
    }
    return tag != JS_TAG_OBJECT && tag != JS_TAG_NULL && tag != JS_TAG_UNDEFINED && js_strict_eq(context, one, other);
}

// The object's own property, if that is a value.
static inline JSProperty *own_value(JSValueConst value, JSAtom name) {
    JSProperty *property;
    JSShapeProperty *known = JS_IsObject(value) ? find_own_property(&property, JS_VALUE_GET_OBJ(value), name) : NULL;
    return known && !(known->flags & JS_PROP_TMASK) ? property : NULL;
}

// `name` is no index.
static no_inline JSValue inherited(JSContext *context, JSValueConst value, JSAtom name) {
    JSProperty *property;
    JSObject *object = JS_VALUE_GET_OBJ(value);
    if (JS_IsObject(value) && (!object->is_exotic || object->class_id == JS_CLASS_ARRAY) && !__JS_AtomIsTaggedInt(name) &&
        object->shape->proto && !find_own_property(&property, object, name) &&
        (property = own_value(value_of(object->shape->proto), name))) {
        return property->u.value;
    }
    return JS_GetPropertyInternal(context, value, name, value, false);
}

static inline JSValue element(JSContext *context, JSValueConst value, JSValue key) {
    JSObject *array = dense_array(value);
    // Only a whole number has a tag of 0.
    return array && key < array->u.array.count ? array->u.array.u.values[key] : JS_GetPropertyValue(context, value, key);
}

// The same as `js_for_of_next`, if the loop has a further item of an array.
static inline bool next_item(JSValue *loop, JSValue *item) {
    JSObject *iterator = JS_VALUE_GET_OBJ(loop[0]);
    JSObject *next = JS_VALUE_GET_OBJ(loop[1]);
    if (!JS_IsObject(loop[0]) || iterator->class_id != JS_CLASS_ARRAY_ITERATOR || !JS_IsObject(loop[1]) ||
        next->class_id != JS_CLASS_C_FUNCTION || next->u.cfunc.c_function.iterator_next != js_array_iterator_next) {
        return false;
    }
    JSArrayIteratorData *place = iterator->u.array_iterator_data;
    JSObject *array = dense_array(place->obj);
    if (!array || place->kind != JS_ITERATOR_KIND_VALUE || place->idx >= array->u.array.count) {
        return false;
    }
    *item = array->u.array.u.values[place->idx++];
    return true;
}

static JSValue run(JSContext *context, JSValueConst function, JSValueConst self, JSValueConst target, int count, JSValueConst *given,
                   int flags);

static inline JSValue JS_CallInternal(JSContext *context, JSValueConst function, JSValueConst self, JSValueConst target, int count,
                                      JSValueConst *given, int flags) {
    JSClassID class_id = JS_IsObject(function) ? JS_VALUE_GET_OBJ(function)->class_id : 0;
    if (class_id == JS_CLASS_BYTECODE_FUNCTION && region_is_open()) {
        return run(context, function, self, target, count, given, flags);
    }
    if (class_id == JS_CLASS_C_FUNCTION) {
        return js_call_c_function(context, function, self, count, given, flags);
    }
    return stock_JS_CallInternal(context, function, self, target, count, given, flags);
}

static no_inline JSValue construct(JSContext *context, JSValueConst function, JSValueConst target, int count, JSValueConst *given) {
    JSObject *constructor = JS_VALUE_GET_OBJ(function);
    JSProperty *prototype = own_value(target, JS_ATOM_prototype);
    bool is_base = JS_IsObject(function) && constructor->class_id == JS_CLASS_BYTECODE_FUNCTION && constructor->is_constructor &&
                   !constructor->u.func.function_bytecode->is_derived_class_constructor;
    JSObject *made = is_base && prototype && JS_IsObject(prototype->u.value) ? new_object(prototype->u.value) : NULL;
    if (!made) {
        return JS_CallConstructorInternal(context, function, target, count, given, 0);
    }
    JSValue returned = run(context, function, value_of(made), target, count, given, JS_CALL_FLAG_CONSTRUCTOR);
    return JS_IsObject(returned) || JS_IsException(returned) ? returned : value_of(made);
}

static JSValue run(JSContext *context, JSValueConst function, JSValueConst self, JSValueConst target, int count, JSValueConst *given,
                   int flags) {
    JSRuntime *runtime = context->rt;
    JSFunctionBytecode *code = JS_VALUE_GET_OBJ(function)->u.func.function_bytecode;
    JSVarRef **captured = JS_VALUE_GET_OBJ(function)->u.func.var_refs;
    JSValue *arguments = alloca((code->arg_count + code->var_count + code->stack_size + code->var_ref_count) * sizeof(JSValue));
    JSValue *locals = arguments + code->arg_count;
    JSValue *sp = arguments;
    for (JSValue *end = sp + min_int(count, code->arg_count); sp < end; sp++) {
        *sp = given[sp - arguments];
    }
    for (JSValue *end = locals + code->var_count; sp < end; sp++) {
        *sp = JS_UNDEFINED;
    }
    JSAsyncFunctionState state;
    JSStackFrame *frame = &state.frame;
    frame->prev_frame = runtime->current_stack_frame;
    frame->cur_func = function;
    frame->arg_buf = arguments;
    frame->var_buf = locals;
    frame->var_refs = (JSVarRef **)(sp + code->stack_size);
    frame->cur_pc = NULL;
    frame->var_ref_count = code->var_ref_count;
    frame->arg_count = max_int(count, code->arg_count);
    frame->is_strict_mode = code->is_strict_mode;
    frame->is_constructor = flags & JS_CALL_FLAG_CONSTRUCTOR;
    frame->cur_gc_obj = NULL;
    for (int at = 0; at < code->var_ref_count; at++) {
        // As `memset` this would be a call of the host.
        ((JSVarRef *volatile *)frame->var_refs)[at] = NULL;
    }
    runtime->current_stack_frame = frame;

    JSValue returned;
    uint8_t *pc = code->byte_code_buf;
    for (;;) {
        JSValue value;
        JSObject *object;
        JSProperty *property;
        JSAtom name;
        int64_t left;
        int64_t right;
        int number;
        bool has_thrown = false;
        OPCodeEnum opcode = *pc;
        switch (opcode) {
        case OP_push_minus1 ... OP_push_7:
            PUSH(js_int32(opcode - OP_push_0), 1);
        case OP_push_i8:
            PUSH(js_int32(get_i8(pc + 1)), 2);
        case OP_push_i16:
            PUSH(js_int32(get_i16(pc + 1)), 3);
        case OP_push_i32:
            PUSH(js_int32(get_u32(pc + 1)), 5);
        case OP_push_bigint_i32:
            PUSH(__JS_NewShortBigInt(context, (int32_t)get_u32(pc + 1)), 5);
        case OP_push_const8:
            PUSH(code->cpool[pc[1]], 2);
        case OP_push_const:
            PUSH(code->cpool[get_u32(pc + 1)], 5);
        case OP_push_empty_string:
            PUSH(js_empty_string(runtime), 1);
        case OP_push_atom_value:
            name = get_u32(pc + 1);
            if (likely(!__JS_AtomIsTaggedInt(name) && runtime->atom_array[name]->atom_type == JS_ATOM_TYPE_STRING)) {
                PUSH(JS_MKPTR(JS_TAG_STRING, runtime->atom_array[name]), 5);
            }
            CALLS(5);
            REPLACE(0, JS_AtomToValue(context, name));
        case OP_undefined:
            PUSH(JS_UNDEFINED, 1);
        case OP_null:
            PUSH(JS_NULL, 1);
        case OP_push_false:
            PUSH(JS_FALSE, 1);
        case OP_push_true:
            PUSH(JS_TRUE, 1);
        case OP_push_this:
            REQUIRE(code->is_strict_mode);
            PUSH(self, 1);
        case OP_special_object:
            if (pc[1] == OP_SPECIAL_OBJECT_HOME_OBJECT) {
                object = JS_VALUE_GET_OBJ(function)->u.func.home_object;
                PUSH(object ? value_of(object) : JS_UNDEFINED, 2);
            }
            REQUIRE(pc[1] == OP_SPECIAL_OBJECT_THIS_FUNC || pc[1] == OP_SPECIAL_OBJECT_NEW_TARGET);
            PUSH(pc[1] == OP_SPECIAL_OBJECT_THIS_FUNC ? function : target, 2);
        case OP_rest:
            number = min_int(get_u16(pc + 1), count);
            CALLS(3);
            REPLACE(0, js_create_array(context, count - number, given + number));

        case OP_drop:
            sp--;
            // fallthrough
        case OP_nop:
            DONE(1);
        case OP_nip:
            sp--;
            sp[-1] = sp[0];
            DONE(1);
        case OP_dup:
            value = sp[-1];
            PUSH(value, 1);
        case OP_dup1:
            value = sp[-1];
            sp[-1] = sp[-2];
            PUSH(value, 1);
        case OP_dup2:
            sp[0] = sp[-2];
            sp[1] = sp[-1];
            sp += 2;
            DONE(1);
        // These copy the top value below the next ones.
        case OP_insert2:
            value = sp[-1];
            sp[-1] = sp[-2];
            sp[-2] = value;
            PUSH(value, 1);
        case OP_insert3:
            value = sp[-1];
            sp[-1] = sp[-2];
            sp[-2] = sp[-3];
            sp[-3] = value;
            PUSH(value, 1);
        case OP_swap:
            value = sp[-1];
            sp[-1] = sp[-2];
            sp[-2] = value;
            DONE(1);
        case OP_perm3:
            value = sp[-2];
            sp[-2] = sp[-3];
            sp[-3] = value;
            DONE(1);
        case OP_rot3l:
            value = sp[-3];
            sp[-3] = sp[-2];
            sp[-2] = sp[-1];
            sp[-1] = value;
            DONE(1);
        case OP_rot3r:
            value = sp[-1];
            sp[-1] = sp[-2];
            sp[-2] = sp[-3];
            sp[-3] = value;
            DONE(1);

            VARIABLE(OP_get_loc0 ... OP_get_loc3, OP_put_loc0 ... OP_put_loc3, OP_set_loc0 ... OP_set_loc3,
                     locals[(opcode - OP_get_loc0) % 4], 1);
            VARIABLE(OP_get_loc8, OP_put_loc8, OP_set_loc8, locals[pc[1]], 2);
            VARIABLE(OP_get_loc, OP_put_loc, OP_set_loc, locals[get_u16(pc + 1)], 3);
            VARIABLE(OP_get_arg0 ... OP_get_arg3, OP_put_arg0 ... OP_put_arg3, OP_set_arg0 ... OP_set_arg3,
                     arguments[(opcode - OP_get_arg0) % 4], 1);
            VARIABLE(OP_get_arg, OP_put_arg, OP_set_arg, arguments[get_u16(pc + 1)], 3);
            VARIABLE(OP_get_var_ref0 ... OP_get_var_ref3, OP_put_var_ref0 ... OP_put_var_ref3, OP_set_var_ref0 ... OP_set_var_ref3,
                     *captured[(opcode - OP_get_var_ref0) % 4]->pvalue, 1);
            VARIABLE(OP_get_var_ref, OP_put_var_ref, OP_set_var_ref, *captured[get_u16(pc + 1)]->pvalue, 3);
            CHECKED_VARIABLE(OP_get_loc_check, OP_put_loc_check, OP_put_loc_check_init, locals[get_u16(pc + 1)]);
            CHECKED_VARIABLE(OP_get_var_ref_check, OP_put_var_ref_check, OP_put_var_ref_check_init, *captured[get_u16(pc + 1)]->pvalue);
        case OP_get_loc0_loc1:
            *sp++ = locals[0];
            PUSH(locals[1], 1);
        case OP_set_loc_uninitialized:
            do {
                locals[get_u16(pc + 1)] = JS_UNINITIALIZED;
                pc += 3;
            } while (*pc == OP_set_loc_uninitialized);
            continue;
        case OP_close_loc:
            close_lexical_var(context, code, frame, get_u16(pc + 1));
            DONE(3);
        case OP_get_var:
        case OP_get_var_undef:
            CALLS(5);
            REPLACE(0, JS_GetGlobalVar(context, get_u32(pc - 4), opcode == OP_get_var));

        case OP_goto8:
            DONE(1 + get_i8(pc + 1));
        case OP_goto16:
            DONE(1 + get_i16(pc + 1));
        case OP_goto:
            DONE(1 + (int32_t)get_u32(pc + 1));
        case OP_if_true8:
            DONE(is_true(context, *--sp) ? 1 + get_i8(pc + 1) : 2);
        case OP_if_false8:
            DONE(is_true(context, *--sp) ? 2 : 1 + get_i8(pc + 1));
        case OP_if_true:
        case OP_if_false:
            DONE(is_true(context, *--sp) == (opcode == OP_if_true) ? 1 + (int32_t)get_u32(pc + 1) : 5);
        case OP_catch:
            PUSH(JS_NewCatchOffset(context, pc + 1 + get_u32(pc + 1) - code->byte_code_buf), 5);
        case OP_nip_catch:
            value = *--sp;
            while (JS_VALUE_GET_TAG(sp[-1]) != JS_TAG_CATCH_OFFSET) {
                sp--;
            }
            sp[-1] = value;
            DONE(1);

        case OP_call0 ... OP_call3:
            number = opcode - OP_call0;
            CALLS(1);
            REPLACE(number + 1, JS_CallInternal(context, sp[-number - 1], JS_UNDEFINED, JS_UNDEFINED, number, sp - number, 0));
        case OP_call_method:
            number = get_u16(pc + 1);
            CALLS(3);
            REPLACE(number + 2, JS_CallInternal(context, sp[-number - 1], sp[-number - 2], JS_UNDEFINED, number, sp - number, 0));
        case OP_call:
            number = get_u16(pc + 1);
            CALLS(3);
            REPLACE(number + 1, JS_CallInternal(context, sp[-number - 1], JS_UNDEFINED, JS_UNDEFINED, number, sp - number, 0));
        case OP_tail_call:
        case OP_tail_call_method:
            number = get_u16(pc + 1);
            CALLS(3);
            value = opcode == OP_tail_call ? JS_UNDEFINED : sp[-number - 2];
            returned = JS_CallInternal(context, sp[-number - 1], value, JS_UNDEFINED, number, sp - number, 0);
            if (!(has_thrown = JS_IsException(returned))) {
                goto end;
            }
            break;
        case OP_call_constructor:
            number = get_u16(pc + 1);
            CALLS(3);
            REPLACE(number + 2, construct(context, sp[-number - 2], sp[-number - 1], number, sp - number));
        case OP_check_ctor:
            REQUIRE(!JS_IsUndefined(target));
            DONE(1);
        case OP_check_ctor_return:
            REQUIRE(JS_IsUndefined(sp[-1]));
            PUSH(JS_TRUE, 1);
        case OP_get_super:
            CALLS(1);
            REPLACE(1, JS_GetPrototype(context, sp[-1]));
        case OP_apply:
            CALLS(3);
            REPLACE(3, js_function_apply(context, sp[-3], 2, sp - 2, get_u16(pc - 2)));
        case OP_return:
            returned = sp[-1];
            goto end;
        case OP_return_undef:
            returned = JS_UNDEFINED;
            goto end;
        case OP_fclosure8:
            CALLS(2);
            REPLACE(0, new_closure(context, code->cpool[pc[-1]], captured, frame));
        case OP_set_name:
            CALLS(5);
            has_thrown = JS_DefineObjectName(context, sp[-1], get_u32(pc - 4), JS_PROP_CONFIGURABLE) < 0;
            break;

        case OP_object:
            REQUIRE(object = new_object(context->class_proto[JS_CLASS_OBJECT]));
            PUSH(value_of(object), 1);
        case OP_define_field:
            name = get_u32(pc + 1);
            sp--;
            object = plain_object(sp[-1]);
            if (likely(object && reserve_properties(object, 1) && define_property(object, name, sp[0]))) {
                DONE(5);
            }
            CALLS(5);
            has_thrown = JS_DefinePropertyValue(context, sp[-1], name, sp[0], JS_PROP_C_W_E | JS_PROP_THROW) < 0;
            break;
        case OP_copy_data_properties: {
            JSValue to = sp[-1 - (pc[1] & 3)];
            JSValue from = sp[-1 - (pc[1] >> 2 & 7)];
            JSValue excluded = sp[-1 - (pc[1] >> 5)];
            CALLS(2);
            has_thrown = !spread(runtime, to, from, excluded) && JS_CopyDataProperties(context, to, from, excluded, false);
            break;
        }
        case OP_array_from:
            number = get_u16(pc + 1);
            REQUIRE(object = new_array(context, number));
            while (number > 0) {
                object->u.array.u.values[--number] = *--sp;
            }
            PUSH(value_of(object), 3);
        case OP_define_array_el:
            CALLS(1);
            sp--;
            has_thrown = JS_DefinePropertyValueValue(context, sp[-2], sp[-1], sp[0], JS_PROP_C_W_E | JS_PROP_THROW) < 0;
            break;
        case OP_append:
            CALLS(1);
            has_thrown = js_append_enumerate(context, sp--);
            break;

        case OP_get_field:
            if (likely(property = own_value(sp[-1], get_u32(pc + 1)))) {
                sp[-1] = property->u.value;
                DONE(5);
            }
            CALLS(5);
            REPLACE(1, inherited(context, sp[-1], get_u32(pc - 4)));
        case OP_get_field2:
            if (likely(property = own_value(sp[-1], get_u32(pc + 1)))) {
                PUSH(property->u.value, 5);
            }
            CALLS(5);
            REPLACE(0, inherited(context, sp[-1], get_u32(pc - 4)));
        case OP_get_length:
            if ((object = dense_array(sp[-1]))) {
                sp[-1] = object->prop[0].u.value;
                DONE(1);
            }
            CALLS(1);
            REPLACE(1, JS_GetProperty(context, sp[-1], JS_ATOM_length));
        case OP_put_field: {
            name = get_u32(pc + 1);
            sp -= 2;
            JSShapeProperty *known = JS_IsObject(sp[0]) ? find_own_property(&property, JS_VALUE_GET_OBJ(sp[0]), name) : NULL;
            if (likely(known && (known->flags & (JS_PROP_TMASK | JS_PROP_WRITABLE | JS_PROP_LENGTH)) == JS_PROP_WRITABLE)) {
                property->u.value = sp[1];
                DONE(5);
            }
            CALLS(5);
            has_thrown = JS_SetPropertyInternal2(context, sp[0], name, sp[1], sp[0], JS_PROP_THROW_STRICT) < 0;
            break;
        }
        case OP_get_array_el:
        case OP_get_array_el2:
            CALLS(1);
            REPLACE(opcode == OP_get_array_el ? 2 : 1, element(context, sp[-2], sp[-1]));
        case OP_put_array_el:
            CALLS(1);
            sp -= 3;
            has_thrown = JS_SetPropertyValue(context, sp[0], sp[1], sp[2], JS_PROP_THROW_STRICT) < 0;
            break;
        case OP_get_private_field:
            CALLS(1);
            REPLACE(2, JS_GetPrivateField(context, sp[-2], sp[-1]));
        case OP_put_private_field:
            CALLS(1);
            sp -= 3;
            has_thrown = JS_SetPrivateField(context, sp[0], sp[2], sp[1]) < 0;
            break;
        case OP_define_private_field:
            CALLS(1);
            sp -= 2;
            has_thrown = JS_DefinePrivateField(context, sp[-1], sp[0], sp[1]) < 0;
            break;
        case OP_to_object:
            REQUIRE(JS_IsObject(sp[-1]));
            DONE(1);
        case OP_to_propkey2:
            REQUIRE(JS_IsObject(sp[-2]));
            // fallthrough
        case OP_to_propkey:
            REQUIRE(JS_VALUE_GET_TAG(sp[-1]) == JS_TAG_STRING || JS_VALUE_GET_TAG(sp[-1]) == JS_TAG_INT);
            DONE(1);

        case OP_for_of_start:
            CALLS(1);
            if (!(has_thrown = js_for_of_start(context, sp, false))) {
                sp += 2;
                sp[-1] = JS_NewCatchOffset(context, 0);
            }
            break;
        case OP_for_of_next:
            number = -3 - pc[1];
            if (next_item(sp + number, sp)) {
                sp++;
                PUSH(JS_FALSE, 2);
            }
            CALLS(2);
            has_thrown = js_for_of_next(context, sp, number);
            sp += has_thrown ? 0 : 2;
            break;
        case OP_iterator_close:
            CALLS(1);
            sp -= 3;
            has_thrown = !JS_IsUndefined(sp[0]) && JS_IteratorClose(context, sp[0], false);
            break;

        case OP_add:
        case OP_sub:
        case OP_mul:
        case OP_div:
        case OP_mod:
        case OP_pow:
            CALLS(1);
            if (!compute(context, sp, opcode)) {
                has_thrown = opcode == OP_add ? js_add_slow(context, sp) : js_binary_arith_slow(context, sp, opcode);
            }
            sp--;
            break;
        case OP_and:
        case OP_or:
        case OP_xor:
        case OP_shl:
        case OP_sar:
            CALLS(1);
            has_thrown = js_binary_logic_slow(context, sp--, opcode);
            break;
        case OP_inc:
            if (JS_VALUE_GET_TAG(sp[-1]) == JS_TAG_INT && JS_VALUE_GET_INT(sp[-1]) < INT32_MAX) {
                sp[-1] = js_int32(JS_VALUE_GET_INT(sp[-1]) + 1);
                DONE(1);
            }
            // fallthrough
        case OP_dec:
        case OP_neg:
        case OP_plus:
            CALLS(1);
            has_thrown = js_unary_arith_slow(context, sp, opcode);
            break;
        case OP_post_inc:
        case OP_post_dec:
            REQUIRE(JS_VALUE_GET_TAG(sp[-1]) == JS_TAG_INT);
            value = js_int64((int64_t)JS_VALUE_GET_INT(sp[-1]) + (opcode == OP_post_inc ? 1 : -1));
            PUSH(value, 1);

            COMPARISON(OP_lt, <, js_relational_slow(context, sp, OP_lt));
            COMPARISON(OP_lte, <=, js_relational_slow(context, sp, OP_lte));
            COMPARISON(OP_gt, >, js_relational_slow(context, sp, OP_gt));
            COMPARISON(OP_gte, >=, js_relational_slow(context, sp, OP_gte));
        case OP_eq:
        case OP_neq:
            CALLS(1);
            has_thrown = js_eq_slow(context, sp--, opcode == OP_neq);
            break;
        case OP_strict_eq:
        case OP_strict_neq:
            sp--;
            sp[-1] = js_bool(is_same(context, sp[-1], sp[0]) == (opcode == OP_strict_eq));
            DONE(1);
        case OP_lnot:
            sp[-1] = js_bool(!is_true(context, sp[-1]));
            DONE(1);
        case OP_is_null:
            sp[-1] = js_bool(JS_IsNull(sp[-1]));
            DONE(1);
        case OP_is_undefined:
        case OP_typeof_is_undefined:
            sp[-1] = js_bool(JS_IsUndefined(sp[-1]));
            DONE(1);
        case OP_is_undefined_or_null:
            sp[-1] = js_bool(JS_IsUndefined(sp[-1]) || JS_IsNull(sp[-1]));
            DONE(1);
        case OP_typeof_is_function:
            sp[-1] = js_bool(JS_IsFunction(context, sp[-1]));
            DONE(1);
        case OP_typeof:
            sp[-1] = JS_AtomToString(context, js_operator_typeof(context, sp[-1]));
            DONE(1);
        case OP_in:
        case OP_instanceof:
            CALLS(1);
            has_thrown = opcode == OP_in ? js_operator_in(context, sp) : js_operator_instanceof(context, sp);
            sp--;
            break;
        default:
            goto hand_over;
        }
        if (unlikely(has_thrown || !region_is_open())) {
            state.throw_flag = has_thrown;
            goto resume;
        }
    }
end:
    if (frame->var_ref_count) {
        close_var_refs(runtime, frame);
    }
    runtime->current_stack_frame = frame->prev_frame;
    return returned;

hand_over:
    state.throw_flag = false;
resume:
    frame->cur_pc = pc;
    frame->cur_sp = sp;
    runtime->current_stack_frame = frame->prev_frame;
    return stock_JS_CallInternal(context, JS_MKPTR(JS_TAG_INT, &state), self, target, count, given, JS_CALL_FLAG_GENERATOR);
}
