"""Registers an asyncio application without blocking its event loop."""

import asyncio
import contextlib
import contextvars
import signal
from collections.abc import AsyncIterator, Callable
from typing import ParamSpec

from weir._control_plane import RegistrationError
from weir._registration import Registration, register
from weir._startup import Startup, current_startup

_Arguments = ParamSpec("_Arguments")


def _in_thread(
    blocking: Callable[_Arguments, Registration],
) -> Callable[_Arguments, contextlib.AbstractAsyncContextManager[Registration]]:
    @contextlib.asynccontextmanager
    async def register_async(*args: _Arguments.args, **kwargs: _Arguments.kwargs) -> AsyncIterator[Registration]:
        """Registers an instance for the duration of an `async with` block. It takes the arguments of `register`."""
        startup, context = Startup(), contextvars.copy_context()
        context.run(current_startup.set, startup)
        attempt = asyncio.get_running_loop().run_in_executor(None, lambda: context.run(blocking, *args, **kwargs))
        try:
            await asyncio.wait([attempt])
        except asyncio.CancelledError:
            # The call in progress may still succeed, and its registration must then be closed.
            startup.cancelled.set()
            with contextlib.suppress(RegistrationError):
                await (await attempt).aclose()
            raise
        async with attempt.result() as registration:
            yield registration

    return register_async


register_async = _in_thread(register)


async def wait_for_signal_async() -> None:
    """Waits in the main thread for SIGTERM or SIGINT. A second signal has its usual effect."""
    received: list[int] = []
    numbers = (signal.SIGTERM, signal.SIGINT)
    # The event loop's own signal handlers cannot be restored, and do not exist on Windows.
    previous = [signal.signal(number, lambda number, _: received.append(number)) for number in numbers]
    try:
        while not received:
            await asyncio.sleep(0.05)
    finally:
        for number, handler in zip(numbers, previous, strict=True):
            signal.signal(number, handler)
