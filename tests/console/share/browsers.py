"""The devices on which a page is opened, and a text that must stay text in it."""

MARKUP = "<script>alert(1)</script><img src=x>"
DEVICES = {
    "desktop": {"viewport": {"width": 1440, "height": 900}},
    "phone": {
        "viewport": {"width": 390, "height": 844},
        "device_scale_factor": 3,
        "is_mobile": True,
        "has_touch": True,
    },
}
