"""Registers a service with Weir, keeps its lease, and drains it before it stops."""

from weir._control_plane import ControlPlane, RegistrationError
from weir._registration import Registration, Status, register, wait_for_signal

__all__ = ["ControlPlane", "Registration", "RegistrationError", "Status", "register", "wait_for_signal"]
