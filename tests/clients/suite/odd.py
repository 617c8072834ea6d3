"""The domain `odd`, which only the proxy has. Its names are keywords or collide, and its texts would end a comment."""

import json

from launcher.checks import Json, equal

from .proxy import Exchange, Reply

WIDE = 2**63 + 1
_HOSTILE = 'a */ b """ c \\u000a d \\\n@deprecated <b> & \u2028 é\n//go:build none \\'
_TEXT, _BOOL, _NULL = {"type": "string"}, {"type": "boolean"}, {"type": "null"}


def _number(least: int | None, most: int | None) -> Json:
    bounds = {name: bound for name, bound in [("minimum", least), ("maximum", most)] if bound is not None}
    return {"type": ["integer", "string"]} | bounds


def _record(members: Json, optional: Json | None = None) -> Json:
    return {"type": "object", "description": _HOSTILE, "properties": members | (optional or {}), "required": list(members)}


_U64 = _number(0, 2**64 - 1)
_PAY = {"anyOf": [{"enum": ['ca"sh\n']}, {"enum": ["😀"]}, _record({"card": _record({"number": _TEXT})}), _record({"coins": _U64})]}
_VALUE = _record(
    {
        "from": _TEXT | {"description": _HOSTILE},
        "list": {"type": "array", "items": _number(0, 255)},
        "empty": {"type": "array", "items": _TEXT},
        "__proto__": _TEXT,
        "hashCode": _number(None, None),
        "a-b": _BOOL,
        "a_b": _BOOL,
        "größe": _number(-(2**31), 2**31 - 1),
        "int": {"anyOf": [_U64, _NULL]},
        "pay": {"type": "array", "items": _PAY},
    },
    {"self": {"anyOf": [_U64, _NULL]}, "type": _TEXT},
)
_NESTED = {"type": "array", "items": {"anyOf": [{"type": "array", "items": {"anyOf": [_record({"none": _NULL}), _PAY, _NULL]}}, _NULL]}}
_STATE = _record({"id": _TEXT | {"x-entity": "string"}, "json": _NESTED, "domain": {}, "2nd": _record({})}, {"wait": _BOOL})
_EVENTS = {"class": _record({"value": _VALUE}), "string": _NULL, "add": _U64, "list": _STATE, "read_response": _record({}), "odd": _PAY}
_SCHEMA = {
    "event": {"anyOf": [_record({tag: body}) for tag, body in _EVENTS.items()]},
    "states": {"string": _STATE, "object": _record({"id": _U64 | {"x-entity": "object"}})},
    "response": {"anyOf": [_VALUE, _NULL]},
    "reason": {"anyOf": [{"const": 1, "description": _HOSTILE}]},
}

_SENT = {
    "from": str(WIDE),
    "list": [1, 2],
    "empty": [],
    "__proto__": "p",
    "hashCode": str(-(2**100)),
    "a-b": True,
    "a_b": False,
    "größe": -1,
    "int": None,
    "pay": ['ca"sh\n', {"card": {"number": "12"}}, {"coins": str(WIDE)}],
    "self": str(WIDE),
}
# Each language's program sends these events. The last response is of a version that the generated file does not know.
SCRIPT: list[tuple[Json, Json | None]] = [
    ({"class": {"value": _SENT}}, _SENT),
    ({"string": None}, None),
    ({"add": str(WIDE)}, _SENT | {"pay": [{"cheque": 1}]}),
]


def as_the_server_reads(event: Json) -> Json:
    """It takes a number of 64 bits bare or as a text, and a wider one only as a text."""
    read: Json = json.loads(json.dumps(event), parse_int=lambda digits: digits if 2**53 <= int(digits) < 2**64 else int(digits))
    return read


def serve(exchange: Exchange) -> None:
    """A rule for the proxy. It relays what concerns other domains."""
    if exchange.path == "/v1/domains/odd":
        answer: object = {"name": "odd", "versions": [1], "schema": _SCHEMA}
    elif exchange.submits and exchange.events[0].get("domain") == "odd":
        event = as_the_server_reads(exchange.events[0]["event"])
        [(expected, response)] = [step for step in SCRIPT if step[0].keys() == event.keys()]
        equal("an event of the domain odd", event, expected)
        answer = [{"status": "applied", "response": response}]
    else:
        exchange.relay()
        return
    exchange.answer_as_replica(Reply(200, {"content-type": "application/json"}, json.dumps(answer).encode()))
