"""Measures how different two colours look."""

import math

from textual.color import Color, Lab, rgb_to_lab

# For linear RGB, from Machado, Oliveira and Fernandes (2009), at full severity.
PROTANOPIA = ((0.152286, 1.052583, -0.204868), (0.114503, 0.786281, 0.099216), (-0.003882, -0.048116, 1.051998))
DEUTERANOPIA = ((0.367322, 0.860646, -0.227968), (0.280085, 0.672501, 0.047413), (-0.011820, 0.042940, 0.968881))


def as_seen_with(deficiency: tuple[tuple[float, ...], ...], colour: Color) -> Color:
    linear = [_to_linear(part / 255) for part in colour.rgb]
    mixed = [sum(weight * part for weight, part in zip(row, linear, strict=True)) for row in deficiency]
    return Color(*(round(255 * _from_linear(min(1, max(0, part)))) for part in mixed))


def _to_linear(part: float) -> float:
    return part / 12.92 if part <= 0.04045 else ((part + 0.055) / 1.055) ** 2.4


def _from_linear(part: float) -> float:
    return part * 12.92 if part <= 0.0031308 else 1.055 * part ** (1 / 2.4) - 0.055


def colour_distance(one: Color, other: Color) -> float:
    """Return the CIEDE2000 difference. The plain distance in Lab overrates differences among blues and purples."""
    return ciede2000(rgb_to_lab(one), rgb_to_lab(other))


def ciede2000(one: Lab, other: Lab) -> float:
    """Follows Sharma, Wu and Dalal (2005)."""
    plain_chroma = (math.hypot(one.a, one.b) + math.hypot(other.a, other.b)) / 2
    stretch = 1.5 - _vividness(plain_chroma) / 2
    chromas = [math.hypot(stretch * colour.a, colour.b) for colour in (one, other)]
    hues = [math.degrees(math.atan2(colour.b, stretch * colour.a)) for colour in (one, other)]
    turn = (hues[1] - hues[0] + 180) % 360 - 180

    lightness = (one.L + other.L) / 2 - 50
    chroma = sum(chromas) / 2
    hue = (hues[0] + turn / 2) % 360
    hue_weight = 1 - 0.17 * _cos(hue - 30) + 0.24 * _cos(2 * hue) + 0.32 * _cos(3 * hue + 6) - 0.2 * _cos(4 * hue - 63)

    by_lightness = (other.L - one.L) / (1 + 0.015 * lightness**2 / math.sqrt(20 + lightness**2))
    by_chroma = (chromas[1] - chromas[0]) / (1 + 0.045 * chroma)
    by_hue = 2 * math.sqrt(math.prod(chromas)) * _sin(turn / 2) / (1 + 0.015 * chroma * hue_weight)
    blue_rotation = -2 * _vividness(chroma) * _sin(60 * math.exp(-(((hue - 275) / 25) ** 2)))
    return math.sqrt(by_lightness**2 + by_chroma**2 + by_hue**2 + blue_rotation * by_chroma * by_hue)


def _vividness(chroma: float) -> float:
    return math.sqrt(chroma**7 / (chroma**7 + 25**7))


def _sin(degrees: float) -> float:
    return math.sin(math.radians(degrees))


def _cos(degrees: float) -> float:
    return math.cos(math.radians(degrees))
