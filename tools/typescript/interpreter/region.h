// The engine resets the memory after each event, so most events need not free anything (Z37).
//
// An event allocates from one *region* of zeros, until that is full. All that lies there or comes from the build is
// *immortal*: nobody counts its references, and nobody frees it. What the event allocates afterwards has both as usual.
// So while the region is open, no value has a count, and `loop.inc` relies on that.
#pragma once

#include <quickjs.h>

enum { REGION_BYTES = 512 << 10 };

extern uint8_t region[REGION_BYTES];
extern uint8_t *region_next;

// All below this address is immortal. It is 0 during the build.
extern uintptr_t immortal_end;

static inline bool is_immortal(const void *memory) {
    return (uintptr_t)memory < immortal_end;
}

static inline bool region_is_open(void) {
    return region_next != region + REGION_BYTES;
}

// So many zeros, which must be a multiple of 8. NULL closes the region.
static inline void *region_take(size_t bytes) {
    uint8_t *taken = region_next;
    if (__builtin_expect(bytes >= (size_t)(region + REGION_BYTES - taken), false)) {
        region_next = region + REGION_BYTES;
        return NULL;
    }
    region_next = taken + bytes;
    return taken;
}
