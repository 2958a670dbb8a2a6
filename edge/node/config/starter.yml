# hawser.yml: a small production setup, in which every client needs a token. "hawser config default" prints all other keys.
edge:
  # The web pages that may connect: your site and, during development, pages on this machine.
  origins: [https://app.example.org, loopback]
auth:
  # Your backend signs client tokens with this secret. To create it: hawser token keygen --out secret
  # To sign a test token: hawser token gen --config hawser.yml --tenant demo --user ann --sub private:ann
  hmac_secret_file: secret
applications:
  # The HTTP and gRPC API. Only the SHA-256 of each key is stored here; "hawser token app" creates more keys.
  listen: 127.0.0.1:8060
  keys: []
channels:
  # The first matching rule applies. Public channels: every connected client may subscribe and publish.
  - {pattern: "chat", subscribe: allow, publish: allow, publish_to: channel, class: history, presence: true, sender: true}
  - {pattern: "public:*", subscribe: allow, publish: allow, publish_to: channel, class: history, presence: true, sender: true}
  - {pattern: "public.>", subscribe: allow, publish: allow, publish_to: channel, class: history, presence: true, sender: true} # only for existing programs
  - {pattern: "user:{user}", subscribe: user, class: history} # each user's own channel, such as user:ann, which needs no grant
  # Other channels need a grant in the token. "fire:" channels have no history, and "state:" channels are maps of keys.
  - {pattern: "fire:*", subscribe: token, publish: token, publish_to: channel, presence: true}
  - {pattern: "fire.>", subscribe: token, publish: token, publish_to: channel, presence: true} # only for existing programs
  - {pattern: "state:*", subscribe: token, publish: token, class: state, presence: true}
  - {pattern: "answer:*", subscribe: token, publish: token, class: state, state_age: 24h} # streamed answers, which are deleted after a day without use
  - {pattern: ">", subscribe: token, publish: token, publish_to: channel, class: history, presence: true, sender: true}
