// Calls the author's rules and hooks. Each function finds its input in `room`, and leaves its output there.
#pragma once

#include <quickjs.h>

void add_rule_functions(JSContext *context, JSValueConst native);

// Returns the length of the response. If the event is rejected or unknown, it returns -1, and `otherwise` is one of the
// script's `Returned`.
int decide(JSContext *context, uint8_t *room, size_t bytes, uint64_t now, JSValue *otherwise);

// The input is the name and the state of an entity. These return the length of its timer or its event, or -1 for none.
int ask_timer(JSContext *context, uint8_t *room, size_t bytes);
int ask_sweep(JSContext *context, uint8_t *room, size_t bytes, uint32_t number);
