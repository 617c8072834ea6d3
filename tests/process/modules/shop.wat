;; sweeps.rs says what this does, and fills in the words in capitals.
;; The input lies at 1024, a state or an output at 64, and the description at 16384.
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

  (func $find (drop (call $get (i32.const 1) (i32.const 1025) (i32.const 64) (i32.const 0))))

  (func $place (result i64)
    (i64.extend_i32_u (call $create (i32.const 1) (i32.const 1025) (i32.const 1029) (i32.const 12))))

  (func $cancel (result i64)
    (call $find)
    (i64.extend_i32_u (call $remove (i32.const 0) (i32.const 0) (i32.const 0) (i32.const 0))))

  (func $bonus (result i64)
    (call $find)
    (if (i64.eq (i64.load (i32.const 68)) (i64.const REFUSED_TOTAL)) (then (return (i64.const 1))))
    (i64.store (i32.const 68) (i64.add (i64.load (i32.const 68)) (i64.const 5)))
    (drop (call $put (i32.const 64) (i32.const 12) (i32.const 0) (i32.const 0)))
    (i64.const 0))

  (table funcref (elem $place $cancel $bonus))

  (func (export "apply") (param i32 i64) (result i64)
    (call_indirect (result i64) (i32.load8_u (i32.const 1024))))

  ;; The key lies behind the partition in the entity's name.
  (func (export "sweep") (param i32 i64) (result i64)
    (i32.store8 (i32.const 64) (i32.const 2))
    (i32.store (i32.const 65) (i32.load (i32.const 1028)))
    (call $output (i64.const 64) (i64.const 5))))
