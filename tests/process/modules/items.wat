;; items.rs says what this does, and fills in the words in capitals.
;; An event lies at 1024: its number, the item at 1025, the amount at 1029, and the twin at 1037.
;; A state lies at 64: the quantity, the twin at 72, and the item's own id at 76.
(module
  (type $import (func (param i32 i32 i32 i32) (result i32)))
  (import "assize" "get" (func $get (type $import)))
  (import "assize" "create" (func $create (type $import)))
  (import "assize" "put" (func $put (type $import)))
  (import "assize" "remove" (func $remove (type $import)))
  (memory 1)
  (data (i32.const 16384) "DESCRIPTION")

  (func $output (param $address i64) (param $length i64) (result i64)
    (i64.or (i64.shl (local.get $address) (i64.const 40)) (i64.shl (local.get $length) (i64.const 16))))

  (func (export "init") (param i32 i64) (result i64)
    (call $output (i64.const 1024) (i64.const 8200)))

  (func (export "describe") (param i32 i64) (result i64)
    (call $output (i64.const 16384) (i64.const DESCRIPTION_BYTES)))

  (func $exists (result i32)
    (i32.ge_s (call $get (i32.const 1) (i32.const 1025) (i32.const 64) (i32.const 0)) (i32.const 0)))

  (func $open (result i64)
    (memory.copy (i32.const 64) (i32.const 1029) (i32.const 12))
    (memory.copy (i32.const 76) (i32.const 1025) (i32.const 4))
    (drop (call $create (i32.const 1) (i32.const 1025) (i32.const 64) (i32.const 16)))
    (call $output (i64.const 64) (i64.const 8)))

  (func $drop (result i64)
    (drop (call $exists))
    (drop (call $remove (i32.const 0) (i32.const 0) (i32.const 0) (i32.const 0)))
    (call $output (i64.const 64) (i64.const 8)))

  (func $add (result i64)
    (if (i32.eqz (call $exists)) (then (return (i64.const 1))))
    (if (i64.eq (i64.load (i32.const 64)) (i64.const FROZEN)) (then (return (i64.const 1))))
    (i64.store (i32.const 64) (i64.add (i64.load (i32.const 64)) (i64.load (i32.const 1029))))
    (drop (call $put (i32.const 64) (i32.const 16) (i32.const 0) (i32.const 0)))
    (call $output (i64.const 64) (i64.const 8)))

  (table funcref (elem $open $drop $add))

  (func (export "apply") (param i32 i64) (result i64)
    (call_indirect (result i64) (i32.load8_u (i32.const 1024))))

  (func (export "effect") (param i32 i64) (result i64)
    (i64.const EFFECT))

  ;; The input ends with the item's own id.
  (func (export "sweep") (param $length i32) (param i64) (result i64)
    (i32.store8 (i32.const 64) (i32.const 2))
    (i32.store (i32.const 65) (i32.load offset=1020 (local.get $length)))
    (i64.store (i32.const 69) (i64.const 5))
    (i32.store (i32.const 77) (i32.load (i32.const 65)))
    (call $output (i64.const 64) (i64.const 17))))
