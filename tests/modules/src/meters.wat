;; meters.rs says what this does, and fills in the words in capitals.
;; The input lies at 1024, a state or a migrated event at 64, and a response at 512.
(module
  (type $import (func (param i32 i32 i32 i32) (result i32)))
  (import "assize" "get" (func $get (type $import)))
  (import "assize" "create" (func $create (type $import)))
  (import "assize" "put" (func $put (type $import)))
  (import "assize" "remove" (func $remove (type $import)))
  (memory 1)
  (data (i32.const 16384) "DESCRIPTION")

  (func $output (param $address i32) (param $length i32) (result i64)
    (i64.or
      (i64.shl (i64.extend_i32_u (local.get $address)) (i64.const 40))
      (i64.shl (i64.extend_i32_u (local.get $length)) (i64.const 16))))

  (func (export "init") (param i32 i64) (result i64)
    (call $output (i32.const 1024) (i32.const 8200)))

  (func (export "describe") (param i32 i64) (result i64)
    (call $output (i32.const 16384) (i32.const DESCRIPTION_BYTES)))

  (func (export "apply") (param i32 i64) (result i64) (local $bytes i32) (local $sum i64)
    (local.set $bytes (call $get (i32.const 1) (i32.const 1025) (i32.const 64) (i32.const 0)))
    (if (i32.load8_u (i32.const 1024))
      (then
        (if (i32.lt_s (local.get $bytes) (i32.const 0)) (then (return (i64.const 257))))
        (drop (call $remove (i32.const 0) (i32.const 0) (i32.const 0) (i32.const 0)))
        (return (call $output (i32.const 512) (i32.const 8)))))
    (if (i32.lt_s (local.get $bytes) (i32.const 0)) (then ON_CREATE))
    (local.set $sum SUM)
    ON_WRITE
    (if (i32.lt_s (local.get $bytes) (i32.const 0))
      ;; Its note is empty.
      (then (drop (call $create (i32.const 1) (i32.const 1025) (i32.const 64) (i32.add (i32.const NOTE_AT) (i32.const 1)))))
      (else (drop (call $put (i32.const 64) (local.get $bytes) (i32.const 0) (i32.const 0)))))
    (i64.store (i32.const 512) (local.get $sum))
    (call $output (i32.const 512) (i32.const RESPONSE_BYTES)))

  (func (export "effect") (param i32 i64) (result i64)
    (i64.const 2))

  (func (export "migrate") (param $bytes i32) (param $from i64) (result i64)
    (if (i32.load8_u (i32.const 1024)) (then MIGRATE_STATE))
    (memory.copy (i32.const 64) (i32.const 1025) (i32.const 17))
    MIGRATE_EVENT
    (i64.const 0)))
