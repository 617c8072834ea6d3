;; books.rs says what this does, and fills in the words in capitals.
;; The input lies at 1024: an event has its id at 1025, and its amount at 1041. A state or an output lies at 64, the
;; request of a scan at 256, and the id that a scan gives at 512.
(module
  (type $import (func (param i32 i32 i32 i32) (result i32)))
  (import "assize" "get" (func $get (type $import)))
  (import "assize" "create" (func $create (type $import)))
  (import "assize" "put" (func $put (type $import)))
  (import "assize" "remove" (func $remove (type $import)))
  (import "assize" "scan" (func $scan (type $import)))
  (import "assize" "next" (func $next (type $import)))
  (memory 1)
  (data (i32.const 256) "\08by_total")
  (data (i32.const 288) "\07by_book")
  (data (i32.const 320) "\07by_size")
  (data (i32.const 14000) "LABEL")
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

  (func $lacks (param $kind i32) (param $id i32) (result i32)
    (i32.lt_s (call $get (local.get $kind) (local.get $id) (i32.const 64) (i32.const 0)) (i32.const 0)))

  ;; These two act on the entity that was found last.
  (func $raise (param $amount i64) (result i64)
    (call $answer (i64.add (i64.load (i32.const 64)) (local.get $amount)))
    (drop (call $put (i32.const 64) (i32.const 8) (i32.const 0) (i32.const 0))))

  (func $erase (result i64)
    (drop (call $remove (i32.const 0) (i32.const 0) (i32.const 0) (i32.const 0)))
    (call $answer (i64.const 0)))

  (func $scan_book (param $request i32) (result i32)
    (i64.store offset=8 (local.get $request) (i64.load (i32.const 1025)))
    (call $scan (i32.const 2) (local.get $request) (i32.const 18) (i32.const 0)))

  (func $step (param $scan i32) (param $from_end i32) (result i32)
    (call $next (local.get $scan) (local.get $from_end) (i32.const 512) (i32.const 0)))

  (func $count (param $scan i32) (result i64) (local $entries i64)
    (loop
      (if (call $step (local.get $scan) (i32.const 0))
        (then (local.set $entries (i64.add (local.get $entries) (i64.const 1))) (br 1))))
    (call $answer (local.get $entries)))

  (func $add (param $amount i64) (result i64)
    (local.set $amount (i64.mul (local.get $amount) (i64.const FACTOR)))
    (if (i32.eqz (call $lacks (i32.const 1) (i32.const 1025))) (then (return (call $raise (local.get $amount)))))
    (call $answer (local.get $amount))
    (drop (call $create (i32.const 1) (i32.const 1025) (i32.const 64) (i32.const 8))))

  (func $drop (param i64) (result i64)
    (if (call $lacks (i32.const 1) (i32.const 1025)) (then (return (i64.const 257))))
    (call $erase))

  (func $bonus (param $sweep i64) (result i64)
    (if (call $lacks (i32.const 1) (i32.const 1025)) (then (return (i64.const 257))))
    (if (i32.and (i32.const IS_STRICT) (i32.eq (i32.and (i32.load (i32.const 64)) (i32.const 15)) (i32.const FROZEN)))
      (then (return (i64.const 1))))
    (call $raise (i64.shl (local.get $sweep) (i64.const 4))))

  (func $count_counters (param i64) (result i64)
    (call $count (call $scan (i32.const 1) (i32.const 256) (i32.const 11) (i32.const 0))))

  (func $append (param $amount i64) (result i64)
    (if (call $step (call $scan_book (i32.const 288)) (i32.const 1))
      (then (i64.store (i32.const 520) (i64.add (i64.load (i32.const 520)) (i64.const 1))))
      (else
        (i64.store (i32.const 512) (i64.load (i32.const 1025)))
        (i64.store (i32.const 520) (i64.const FIRST_LINE))))
    (i64.store (i32.const 64) (local.get $amount))
    (drop (call $create (i32.const 2) (i32.const 512) (i32.const 64) (i32.const 8)))
    (call $answer (i64.load (i32.const 520))))

  (func $trim (param $skipped i64) (result i64)
    (if (i32.eqz (call $step (call $scan_book (i32.const 288)) (i32.const 0))) (then (return (i64.const 257))))
    (i64.store (i32.const 520) (i64.add (i64.load (i32.const 520)) (local.get $skipped)))
    (if (call $lacks (i32.const 2) (i32.const 512)) (then (return (i64.const 257))))
    (call $erase))

  (func $stamp (param $sweep i64) (result i64)
    (if (call $lacks (i32.const 2) (i32.const 1025)) (then (return (i64.const 257))))
    (call $raise (i64.shl (local.get $sweep) (i64.const 4))))

  (func $count_lines (param $by_size i64) (result i64)
    (call $count (call $scan_book (select (i32.const 288) (i32.const 320) (i64.eqz (local.get $by_size))))))

  (table funcref (elem $add $drop $bonus $count_counters $append $trim $stamp $count_lines))

  (func (export "apply") (param i32 i64) (result i64)
    (call_indirect (param i64) (result i64) (i64.load (i32.const 1041)) (i32.load8_u (i32.const 1024))))

  ;; Writes an event at 72, behind a time of 0.
  (func $write (param $event i32) (param $id i32) (param $amount i64)
    (i32.store8 (i32.const 72) (local.get $event))
    (memory.copy (i32.const 73) (local.get $id) (i32.const 16))
    (i64.store (i32.const 89) (local.get $amount)))

  (func (export "due") (param i32 i64) (result i64)
    (call $write (i32.const 1) (i32.const 1024) (i64.const 0))
    (select (call $output (i64.const 64) (i64.const 33)) (i64.const 0)
      (i64.eq (i64.load (i32.const 1040)) (i64.const DOOMED))))

  ;; The state of a line begins with the length of its key, and that key.
  (func (export "sweep") (param i32) (param $number i64) (result i64)
    (if (i32.eq (i32.load8_u (i32.const 1039)) (i32.const 1))
      (then (call $write (i32.const 2) (i32.const 1024) (local.get $number)))
      (else (call $write (i32.const 6) (i32.const 1041) (local.get $number))))
    (call $output (i64.const 72) (i64.const 25))))
