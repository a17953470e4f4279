"""An assistant that streams its answers to direct messages for the user `assistant`. docs/guides/backend.md explains how to run it."""

import os
import re
import sys
import time
from collections.abc import Iterator

import chatcells
from chatcells.models import Event, Message

NAME = "assistant"
WORD_TIME_S = 0.05
ANSWERS = {
    "ship": "Orders leave the warehouse within two working days. Shipping costs 4.90 €, and is free from 50 €. "
    "You get a tracking link as soon as the package is on its way. 📦",
    "return": "You can return any item within 30 days. Print the label from your order, and hand the package in at any post office. "
    "We refund the price when it arrives.",
}
FALLBACK = "I can answer questions about shipping and returns."


def generate(question: str) -> Iterator[str]:
    """Yields a canned answer word by word. A language model's stream of tokens goes here."""
    text = next((text for topic, text in ANSWERS.items() if topic in question.lower()), FALLBACK)
    for word in re.findall(r"\S+\s*", text):
        time.sleep(WORD_TIME_S)
        yield word


def answer(chat: chatcells.Client, question: Message) -> None:
    # An event can arrive twice. With this key, the second attempt writes to the same message.
    with chat.open_stream(NAME, conv=question["conv"], idempotency_key=f"answer-{question['cseq']}") as stream:
        for word in generate(text_of(question)):
            stream.write(word)


def text_of(message: Message) -> str:
    match message.get("body"):
        case str(text) | {"text": str(text)}:
            return text
        case _:
            return ""


def is_question(event: Event) -> bool:
    data = event["data"]
    return NAME in data.get("users", []) and data["msg"]["from"] != NAME and "body" in data["msg"]


def main() -> None:
    with chatcells.Client(os.environ["CHAT_API"], os.environ["CHAT_API_KEY"]) as chat:
        chat.set_profile(NAME, name="Assistant")
        # One question at a time, so that further processes can take those of other conversations.
        for event in filter(is_question, chat.consume("questions", limit=1)):
            try:
                answer(chat, event["data"]["msg"])
            except (chatcells.Forbidden, chatcells.NotFound) as error:
                # The user has blocked the assistant, or the answer was deleted. Another attempt would fail too.
                print(f"no answer in {event['subject']}: {error}", file=sys.stderr)


if __name__ == "__main__":
    main()
