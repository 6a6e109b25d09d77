# Unquoted values, most of which Docker rewrites.
version: "3.13"
services:
  numbers:
    image: box:1
    deploy: {replicas: 0}
    environment: {VERSION: 1.10, OCTAL: 010, NOT_OCTAL: 089, HEX: 0x1F, NEW_OCTAL: 0o17, BITS: 0b11, GROUPED: 1_000, SIGNED: +1,
                  ZERO: -0, WHOLE: 2.0, POWER: 1e3, HALF: .5, SMALL: 0.00001, LARGE: 12345678.5, LONG: 123456789012345678901234,
                  UNSIGNED: 18446744073709551615, HASH: 12e45, TOO_LARGE: 1e999, QUOTED: "010", TAGGED: !!str 1.10,
                  CAPITAL: 0X1F, POINT: .9E0, NO_POINT: ._5, WORD: no, CLOCK: 22:22, DAY: 2024-01-31, NO_DAY: 2024-02-31, MOMENT: 2024-01-31T10:00:00.50Z,
                  ZONED: 2024-01-31T10:00:00+02:00, SPACED: 2024-01-31 10:00:00}
    labels: {version: 1.10}
