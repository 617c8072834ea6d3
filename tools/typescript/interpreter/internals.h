// What the public interface of QuickJS lacks, or does too slowly for each event.
#pragma once

#include <quickjs.h>

// A string with one character for each byte. Ids and encoded values are such strings.
JSValue bytes_to_string(JSContext *context, const uint8_t *bytes, size_t length);

// Returns the length, or -1 if the value is no such string or is too long.
int string_to_bytes(JSContext *context, JSValueConst value, uint8_t *room, size_t room_bytes);

// Numbers have their lowest byte first, and `length` is 8 or 16.
JSValue bytes_to_bigint(JSContext *context, const uint8_t *bytes, size_t length, bool is_signed);

// False if the bigint does not fit.
bool bigint_to_bytes(JSValueConst value, uint8_t *bytes, size_t length, bool is_signed);

// An object with the properties of `model`, which are all null.
JSValue new_object_like(JSContext *context, JSValueConst model);

// Gives such an object the value for its property at this place.
void fill_property(JSValueConst object, size_t place, JSValue value);

// The script is loaded. Lays the heap out so that an event changes few chunks, because the engine copies those back.
void prepare_heap(JSRuntime *runtime);
