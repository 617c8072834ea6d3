// The engine's imports. `engine/docs/formats/module-interface.md` says what each does.
#pragma once

#include <stddef.h>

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
IMPORT(caller);
