services:
  passwords: {volumes: [{type: bind, source: /srv/a/, target: /a}]}
