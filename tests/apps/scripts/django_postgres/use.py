from datetime import date

from django.contrib.postgres import aggregates, search
from django.db import IntegrityError
from django.db.models import F
from hotel.models import Booking, Room

for floor, (name, description, tags) in enumerate(
    [
        ("Garden suite", "Two quiet rooms facing the rose gardens", ["quiet", "bath"]),
        ("Café loft", "A noisy attic above the garden café", ["view"]),
        ("Harbour room", "Wake up to fishing boats", ["view", "bath"]),
    ]
):
    facts = {"labels": {"floor": str(floor)}, "details": {"beds": [{"width": 90 + 30 * floor}]}}
    Room.objects.create(name=name, description=description, tags=tags, guests=(1, 5 - floor), **facts)

query = search.SearchQuery("gardening -boats", config="english", search_type="websearch")
for lookup, value in {
    "words": query,
    "tags__overlap": ["quiet", "view"],
    "tags__contains": ["bath"],
    "labels__contains": {"floor": "1"},
    "details__contains": {"beds": [{"width": 150}]},
    "details__beds__0__width__gt": 100,
    "guests__contains": 3,
    "name__icontains": "arbou",
    "name__unaccent__startswith": "Cafe",
    "name__trigram_similar": "gardn suit",
    "description__trigram_word_similar": "fishin",
}.items():
    print(lookup, sorted(room.name for room in Room.objects.filter(**{lookup: value})))
scores = search.SearchRank(F("words"), query), search.TrigramSimilarity("name", "harbor")
print(
    list(
        Room.objects.order_by("id").values_list(*scores, search.SearchHeadline("description", query, config="english"))
    )
)

for room, first, last in [(1, 1, 5), (1, 5, 8), (2, 1, 9), (1, 2, 3)]:
    try:
        Booking.objects.create(room_id=room, nights=(date(2030, 1, first), date(2030, 1, last)))
    except IntegrityError as error:
        print(error)
Booking.objects.filter(room=2).update(cancelled=True)
open_ended = [Booking(room_id=room, nights=(date(2030, 1, 4), None)) for room in (1, 2, 3)]
Booking.objects.bulk_create(open_ended, ignore_conflicts=True)
booked = Booking.objects.filter(nights__contains=date(2030, 1, 6))
print(booked.aggregate(rooms=aggregates.ArrayAgg("room", order_by="id"), cancelled=aggregates.BoolOr("cancelled")))
