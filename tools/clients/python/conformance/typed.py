"""Uses the generated types of five domains. The arguments are a URL, and a new number of 19 digits."""

import asyncio
import sys
from typing import assert_type

import bank
import inventory
import odd
import post
import telemetry

import assize

WIDE = 2**63 + 1


def use_bank(client: assize.Client, name: str) -> None:
    opened = client.submit(assize.Transaction([bank.Open(account=name), bank.Deposit(account=name, amount=WIDE)]))
    assert opened.responses == [bank.Response(balance=0), bank.Response(balance=WIDE)], opened
    deposit = bank.Deposit(account=name, amount=1)
    answer = client.submit(deposit, key=name)
    assert assert_type(answer.response, bank.Response | None) == bank.Response(balance=WIDE + 1), answer
    [again] = client.submit_all([deposit.to_event(key=name)])
    assert isinstance(again, assize.Answer)
    assert again.response == answer.response
    assert bank.read_response(client.submit(client.prepare(deposit, key=name)).response) == answer.response
    refused = client.submit(bank.Transfer(from_=name, to=name, amount=2**64 - 1))
    assert (refused.reason_name, refused.response) == ("insufficient_funds", None), refused
    account = bank.Account(balance=WIDE + 1, id=name)
    assert assert_type(client.get(bank.account(name)), bank.Account | None) == account
    assert client.get(bank.hold(name)) is None
    assert account in [assert_type(entity.state, bank.Account) for entity in client.list(bank.account)]
    assert client.submit(bank.Inspect(entity=str(bank.account(name)))).response == bank.Inspected(state=account)


async def use_bundled(url: str, name: str) -> None:
    async with assize.AsyncClient(url) as client:
        item, sensor = f"sku:1:{name}", f"sensor:1:{name[-7:]}"
        counted = (await client.submit(inventory.Count(item=item, quantity=WIDE))).response
        assert counted is not None
        assert counted.quantity == WIDE, counted
        await client.submit(inventory.Reserve(item=item, reservation=f"hold:{name}/1", quantity=2))
        assert [entity.state.status async for entity in client.list(inventory.reservation, of=item)] == ["open"]
        stock = inventory.Item(quantity=WIDE, reserved=2, available=WIDE - 2, floor=0, ceiling=None)
        assert await client.get(inventory.item(item)) == stock
        await client.submit(telemetry.Configure(sensor=sensor, window_ns=10**9, raise_at=9, clear_at=-9))
        report = telemetry.Report(lines=[telemetry.ReportLinesItem(sensor=sensor, sequence=WIDE, reading=-5)])
        assert isinstance((await client.submit(report)).response, telemetry.ResponseLines)
        state = await client.get(telemetry.sensor(sensor))
        assert state is not None
        assert state.latest == telemetry.SensorLatest(sequence=WIDE, reading=-5), state


def use_post(client: assize.Client, parcel: int) -> None:
    client.submit_all([post.Label(parcel=parcel, address=str(parcel)), post.Scan(parcels=[parcel], times=2)])
    assert client.get(post.parcel(parcel)) == post.Parcel(scans=2, address=str(parcel), id=parcel)


def use_odd(client: assize.Client) -> None:
    pay: list[odd.ResponsePayItem] = ['ca"sh\n', odd.ResponsePayItemCard(number="12"), odd.ResponsePayItemCoins(value=WIDE)]
    value = odd.Response(
        from_=str(WIDE), list_=[1, 2], empty=[], proto="p", hash_code=-(2**100), a_b=True, a_b_=False, gru00f6u00dfe=-1, pay=pay, self_=WIDE
    )
    assert client.submit(odd.Class(value=value)).response == value
    assert client.submit(odd.StringEvent()).applied
    assert client.submit(odd.Add(value=WIDE)).applied


def main(url: str, name: str) -> None:
    with assize.Client(url) as client:
        use_bank(client, name)
        use_post(client, int(name))
        use_odd(client)
    asyncio.run(use_bundled(url, name))


main(*sys.argv[1:])
