"""Gives one spelling to the addresses that the systems report for sockets."""

import ipaddress


def unmap_ipv4(address: str) -> str:
    """Return the IPv4 address that an IPv6 socket uses, or else the address as it is.

    Linux spells it `::ffff:127.0.0.1`, and psutil on macOS `::127.0.0.1`.
    """
    if not address.startswith("::") or address in ("::", "::1"):
        return address
    parsed = ipaddress.IPv6Address(address)
    if int(parsed).bit_length() <= ipaddress.IPV4LENGTH:
        return str(ipaddress.IPv4Address(int(parsed)))
    return str(parsed.ipv4_mapped or address)


def covers(bound: str, host: str) -> bool:
    """Whether a listener that is bound to the first address gets the connections to the second."""
    return bound in (host, "::") or (bound == "0.0.0.0" and ":" not in host)
