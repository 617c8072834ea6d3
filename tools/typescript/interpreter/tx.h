// The functions of `tx` that most events use.
#pragma once

#include <quickjs.h>

// The script's only `Tx`.
extern JSValue tx;

JSValue call_tx(JSContext *context, const char *method, int count, JSValueConst *arguments);

// A pending rejection goes on, and any other exception is a fault (Z32).
JSValue end_by_exception(JSContext *context);

void add_tx_functions(JSContext *context, JSValueConst native);
void add_scan_functions(JSContext *context, JSValueConst native);
