// The allocator of QuickJS, with the region in front of it.

_Alignas(8) uint8_t region[REGION_BYTES];
uint8_t *region_next = region + REGION_BYTES;
uintptr_t immortal_end;

static inline size_t in_words(size_t bytes) {
    return (bytes + 7) & ~(size_t)7;
}

// A block of the region needs no count, so its header has its size there.
static inline void *with_header(void *header, size_t bytes) {
    ((JSMallocBlockHeader *)header)->ref_count = bytes;
    return ((JSMallocBlockHeader *)header)->user_data;
}

static inline void *region_block(size_t bytes) {
    if (bytes == 0) {
        return NULL;
    }
    bytes = in_words(min_uint32(bytes, REGION_BYTES));
    void *header = region_take(sizeof(JSMallocBlockHeader) + bytes);
    return header ? with_header(header, bytes) : NULL;
}

void *js_malloc_rt(JSRuntime *runtime, size_t bytes) {
    return region_block(bytes) ?: stock_js_malloc_rt(runtime, bytes);
}

void *js_calloc_rt(JSRuntime *runtime, size_t count, size_t bytes) {
    uint64_t all = (uint64_t)count * bytes;
    return region_block(all < REGION_BYTES ? all : REGION_BYTES) ?: stock_js_calloc_rt(runtime, count, bytes);
}

void js_free_rt(JSRuntime *runtime, void *memory) {
    if (!is_immortal(memory)) {
        stock_js_free_rt(runtime, memory);
    }
}

size_t js_malloc_usable_size_rt(JSRuntime *runtime, const void *memory) {
    bool is_in_region = (uintptr_t)memory - (uintptr_t)region < REGION_BYTES;
    return is_in_region ? (size_t)js_rc(memory)->ref_count : js_arena_usable_size(runtime, memory);
}

void *js_realloc_rt(JSRuntime *runtime, void *memory, size_t bytes) {
    if (!memory) {
        return js_malloc_rt(runtime, bytes);
    }
    if (!is_immortal(memory)) {
        return stock_js_realloc_rt(runtime, memory, bytes);
    }
    size_t had = js_malloc_usable_size_rt(runtime, memory);
    if (bytes <= had) {
        return bytes ? memory : NULL;
    }
    void *moved = js_malloc_rt(runtime, bytes);
    memcpy(moved, memory, had);
    JS_GC_TYPE(moved) = JS_GC_TYPE(memory);
    JS_GC_MARK(moved) = JS_GC_MARK(memory);
    JS_REF_COUNT(moved) = COUNT_OF_IMMORTAL;
    return moved;
}
