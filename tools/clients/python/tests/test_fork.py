import asyncio
import multiprocessing

import pytest

import assize

pytestmark = pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")


def in_child(work):
    child = multiprocessing.get_context("fork").Process(target=work)
    child.start()
    child.join()
    assert child.exitcode == 0


def assert_nothing_shared(replica):
    before, child, after = replica.ports
    assert child not in (before, after)
    assert len({array[0]["key"] for array in replica.arrays}) == 3


def test_a_child_shares_no_socket_and_no_key(replica, client):
    def work():
        client.submit("bank", "child")
        client.close()

    client.submit("bank", "before")
    in_child(work)
    client.submit("bank", "after")
    assert_nothing_shared(replica)


def test_a_child_runs_the_async_client_on_its_own_loop(replica):
    client = assize.AsyncClient(replica.url)

    async def work():
        async with client:
            await client.submit("bank", "child")

    with asyncio.Runner() as runner:
        runner.run(client.submit("bank", "before"))
        in_child(lambda: asyncio.run(work()))
        runner.run(client.submit("bank", "after"))
        runner.run(client.close())
    assert_nothing_shared(replica)
