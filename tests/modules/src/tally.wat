;; lib.rs says what this does, and fills in the words in capitals.
;; The input lies at 1024, a state or an output at 64, and the description at 16384.
(module
  (type $import (func (param i32 i32 i32 i32) (result i32)))
  (import "assize" "get" (func $get (type $import)))
  (import "assize" "create" (func $create (type $import)))
  (import "assize" "put" (func $put (type $import)))
  (import "assize" "remove" (func $remove (type $import)))
  ITEMS
  (memory 1)
  (global $calls (mut i64) (i64.const 0))
  (data (i32.const 16384) "DESCRIPTION")

  (func $output (param $address i64) (param $length i64) (result i64)
    (i64.or (i64.shl (local.get $address) (i64.const 40)) (i64.shl (local.get $length) (i64.const 16))))

  (func $answer (param $number i64) (result i64)
    (i64.store (i32.const 64) (local.get $number))
    (call $output (i64.const 64) (i64.const 8)))

  (func (export "init") (param i32 i64) (result i64)
    (call $output (i64.const 1024) (i64.const 8200)))

  (func (export "describe") (param i32 i64) (result i64)
    (call $output (i64.const 16384) (i64.const DESCRIPTION_BYTES)))

  (func $exists (result i32)
    (i32.ge_s (call $get (i32.const 1) (i32.const 1025) (i32.const 64) (i32.const 0)) (i32.const 0)))

  (func $add (param $amount i64) (result i64) (local $exists i32)
    (loop (br_if 0 (i64.eqz (i64.const FACTOR))))
    (if (i64.eqz (local.get $amount)) (then (return (i64.const 1))))
    (local.set $exists (call $exists))
    (call $answer (i64.add (i64.load (i32.const 64)) (i64.mul (local.get $amount) (i64.const FACTOR))))
    (if (local.get $exists)
      (then (drop (call $put (i32.const 64) (i32.const 8) (i32.const 0) (i32.const 0))))
      (else (drop (call $create (i32.const 1) (i32.const 1025) (i32.const 64) (i32.const 8))))))

  (func $drop (param i64) (result i64)
    BEFORE_DROP
    (if (i32.eqz (call $exists)) (then (return (i64.const 257))))
    (drop (call $remove (i32.const 0) (i32.const 0) (i32.const 0) (i32.const 0)))
    (call $answer (i64.const 0)))

  (func $count (param i64) (result i64)
    (global.set $calls (i64.add (global.get $calls) (i64.const 1)))
    (i64.store (i32.const 12000) (i64.add (i64.load (i32.const 12000)) (i64.const 1)))
    (call $answer (i64.mul (global.get $calls) (i64.load (i32.const 12000)))))

  (func $spin (param $turns i64) (result i64)
    (loop (br_if 0 (i64.ne (local.tee $turns (i64.sub (local.get $turns) (i64.const 1))) (i64.const 0))))
    (call $answer (i64.const 0)))

  (func $recur (param i64) (result i64)
    (i64.add (call $recur (local.get 0)) (i64.const 1)))

  (func $hoard (param i64) (result i64)
    (loop (br_if 0 (i32.ge_s (memory.grow (i32.const 16)) (i32.const 0))))
    unreachable)

  (func $custom (param $amount i64) (result i64) (local $a i32) (local $b i32)
    CUSTOM
    call $answer)

  (table funcref (elem $add $drop $count $spin $recur $hoard $custom))

  (func (export "apply") (param i32 i64) (result i64)
    (call_indirect (param i64) (result i64) (i64.load (i32.const 1041)) (i32.load8_u (i32.const 1024))))

  ;; Each total only tells how things stand.
  (func (export "effect") (param i32 i64) (result i64)
    (i64.const 2))

  ;; Writes the event `drop` for the entity in the input at 72, behind a time of 0.
  (func $write_drop
    (i32.store8 (i32.const 72) (i32.const 1))
    (memory.copy (i32.const 73) (i32.const 1024) (i32.const 16)))

  (func (export "due") (param i32 i64) (result i64)
    (call $write_drop)
    (select (call $output (i64.const 64) (i64.const 33)) (i64.const 0)
      (i64.eq (i64.load (i32.const 1040)) (i64.const DOOMED))))

  (func (export "sweep") (param i32 i64) (result i64)
    (call $write_drop)
    (select (call $output (i64.const 72) (i64.const 25)) (i64.const 0)
      (i32.and (i32.load (i32.const 1040)) (i32.const 1)))))
