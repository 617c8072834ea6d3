// Values as JavaScript has them, and as typed bytes (`engine/docs/reference/typed-bytes.md`).
#pragma once

#include <quickjs.h>

// `../src/native.ts` has the same numbers.
typedef enum { UNIT, BOOL, UNSIGNED, SIGNED, UUID, TEXT, LABEL, ID, OPTION, LIST, ARRAY, TUPLE, STRUCT, ENUM } Sort;

// In an event a text follows each hashed id. A compact state has numbers of 128 bits in fewer bytes.
typedef enum { STORED, IN_EVENT, COMPACT } Form;

typedef struct Shape Shape;

typedef struct {
    const Shape *shape;
    JSAtom name;
} Part;

struct Shape {
    Sort sort;
    // The bytes of a number, the most bytes or items, the kind of an id, or the fields of a struct before those added.
    uint32_t size;
    // Of a struct: an object with its fields.
    JSValue model;
    uint32_t count;
    Part parts[];
};

typedef struct {
    // NULL if its ids are numbers or texts.
    const Shape *key;
    const Shape *state;
    Form form;
} Kind;

enum { KINDS = 128, PLAIN_ID_BYTES = 16, ID_ROOM_BYTES = 64, VALUE_BYTES_MAX = 4096, UUID_BYTES = 16, HASHED = 0x80 };

extern Kind kinds[KINDS];

// JavaScript has an id as a string of these bytes, so `===` compares two of them.
typedef struct {
    uint8_t kind;
    uint8_t bytes[ID_ROOM_BYTES];
} Id;

typedef struct {
    JSContext *context;
    Form form;
    const uint8_t *at;
    const uint8_t *end;
    // The bytes are no such value. After `--back` an event may be one that these rules do not know.
    bool has_failed;
} Reader;

JSValue read_value(Reader *reader, const Shape *shape);

typedef struct {
    JSContext *context;
    Form form;
    uint8_t *at;
    uint8_t *end;
    // The field that an error names.
    JSAtom field;
} Writer;

// False after it has thrown an error.
bool write_value(Writer *writer, const Shape *shape, JSValueConst value);

// The bytes that hold the length of a text or a list.
static inline size_t length_bytes(const Shape *shape) {
    return shape->size > UINT8_MAX ? 2 : 1;
}

// Whether a hyphen stands before this byte in the text of a UUID.
static inline bool begins_group(size_t byte) {
    return byte == 4 || byte == 6 || byte == 8 || byte == 10;
}
