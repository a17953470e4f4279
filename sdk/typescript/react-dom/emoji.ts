/** The emoji of the picker, by group. Each is followed by the words that name it and find it, mostly from its Unicode name. */
import { phrase } from "../ui/translate.ts";

export const EMOJI: readonly (readonly [title: string, list: string])[] = [
  [phrase("Smileys"), `
    😀 grinning face, 😃 big smile, 😄 smile, 😁 grinning face with smiling eyes, 😆 laughing face, 😅 smile with sweat,
    😂 tears of joy laugh, 🤣 rolling on the floor laughing, 😊 smile with blush, 🙂 slightly smiling face, 🙃 upside-down face,
    😉 winking face, 😍 heart eyes love, 🥰 smile with hearts love, 😘 face throwing a kiss, 😋 face savouring delicious food,
    😛 face with stuck-out tongue, 😜 face with stuck-out tongue and winking eye, 🤪 zany face, 🤗 hugging face, 🤭 hand over mouth,
    🤫 shushing face, 🤔 thinking face, 🤨 raised eyebrow, 😐 neutral face, 😑 expressionless face, 😶 face without mouth,
    😏 smirking face, 😒 unamused face, 🙄 face with rolling eyes, 😬 grimacing face, 😌 relieved face, 😔 pensive face,
    😴 sleeping face, 😷 face with medical mask, 🤒 face with thermometer, 🤢 nauseated face, 🥵 overheated face, 🥶 freezing face,
    🤯 exploding head, 🤠 face with cowboy hat, 🥳 party face, 😎 smiling face with sunglasses, 🤓 nerd face, 🧐 face with monocle,
    😕 confused face, 😟 worried face, 😮 surprised face, 😲 astonished face, 😳 flushed face, 🥺 pleading face, 😨 fearful face,
    😰 face with open mouth and cold sweat, 😢 crying face, 😭 loudly crying face, 😱 face screaming in fear, 😞 disappointed face,
    😩 weary face, 🥱 yawning face, 😤 face with look of triumph, 😡 angry face, 😈 smiling face with horns, 💀 skull, 💩 pile of poo,
    🤡 clown face, 👻 ghost, 👽 extraterrestrial alien, 🤖 robot face, 🙈 see-no-evil monkey, 😇 smiling face with halo, 🤩 star eyes`],
  [phrase("Gestures"), `
    👍 thumbs up yes like, 👎 thumbs down no, 👌 ok hand, ✌️ victory hand, 🤞 fingers crossed, 🤘 sign of the horns, 🤙 call me hand,
    👈 pointing left, 👉 pointing right, 👆 pointing up, 👇 pointing down, 👋 waving hand, ✋ raised hand, 👏 clapping hands,
    🙌 raised hands hooray, 🤝 handshake, 🙏 folded hands thanks please, 💪 flexed biceps strong, 👊 fisted hand, 👀 eyes, 🧠 brain,
    🤷 shrug, 🤦 face palm, 🙋 raising hand`],
  [phrase("Hearts and signs"), `
    ❤️ red heart love, 🧡 orange heart, 💛 yellow heart, 💚 green heart, 💙 blue heart, 💜 purple heart, 🖤 black heart, 💔 broken heart,
    💕 two hearts, 💖 sparkling heart, 💯 hundred points, ✅ check mark done, ❌ cross mark, ❓ question mark, ❗ exclamation mark,
    ⚠️ warning, 🚫 no entry, ➕ plus, 💤 sleeping, 💬 speech balloon, 🔥 fire, ✨ sparkles, ⭐ star, 💥 collision`],
  [phrase("Animals and nature"), `
    🐶 dog face, 🐱 cat face, 🐭 mouse face, 🐰 rabbit face, 🦊 fox face, 🐻 bear face, 🐼 panda face, 🐨 koala, 🐯 tiger face,
    🦁 lion face, 🐮 cow face, 🐷 pig face, 🐸 frog face, 🐵 monkey face, 🐔 chicken, 🐧 penguin, 🦆 duck, 🦉 owl, 🐝 honeybee, 🦋 butterfly,
    🐢 turtle, 🐙 octopus, 🦀 crab, 🐟 fish, 🐬 dolphin, 🐳 spouting whale, 🦄 unicorn face, 🌲 evergreen tree, 🌴 palm tree, 🌵 cactus,
    🍀 four leaf clover, 🍁 maple leaf, 🌷 tulip, 🌹 rose, 🌻 sunflower, 🌸 cherry blossom, ☀️ sun, ⛅ sun behind cloud,
    🌧️ cloud with rain, ❄️ snowflake, 🌈 rainbow, 🌙 crescent moon, ⚡ high voltage, 🌊 water wave`],
  [phrase("Food and drink"), `
    🍎 red apple, 🍊 tangerine, 🍋 lemon, 🍌 banana, 🍉 watermelon, 🍇 grapes, 🍓 strawberry, 🍒 cherries, 🥑 avocado, 🥕 carrot,
    🌶️ hot pepper, 🥐 croissant, 🍞 bread, 🧀 cheese wedge, 🍳 cooking, 🍔 hamburger, 🍟 french fries, 🍕 slice of pizza, 🌮 taco,
    🥗 green salad, 🍝 spaghetti, 🍣 sushi, 🍦 soft ice cream, 🍩 doughnut, 🍪 cookie, 🎂 birthday cake, 🍫 chocolate bar, 🍿 popcorn,
    ☕ coffee, 🍵 teacup without handle, 🍺 beer mug, 🍻 clinking beer mugs, 🍷 wine glass, 🥂 clinking glasses`],
  [phrase("Activities and travel"), `
    🎉 party popper celebrate, 🎊 confetti ball, 🎈 balloon, 🎁 wrapped present, 🏆 trophy, 🥇 first place medal, ⚽ soccer ball,
    🏀 basketball and hoop, 🎾 tennis racquet and ball, 🎯 direct hit, 🎮 video game, 🎲 game die, 🎨 artist palette, 🎬 clapper board,
    🎤 microphone, 🎧 headphones, 🎸 guitar, 🎵 musical note, 🚗 car, 🚕 taxi, 🚌 bus, 🚲 bicycle, 🚆 train, ✈️ airplane, 🚀 rocket,
    ⛵ sailboat, 🚤 speedboat, 🛶 canoe, 🏕️ camping, 🏖️ beach with umbrella, ⛰️ mountain, 🏠 house building, 🌍 globe earth,
    🗺️ world map`],
  [phrase("Objects"), `
    📱 mobile phone, 💻 personal computer, 📷 camera, 💡 electric light bulb, 🔋 battery, 🔑 key, 🔒 lock, 🔔 bell, 📌 pushpin,
    📎 paperclip, 📝 memo, 📚 books, 📅 calendar, 📈 chart with upwards trend, 📦 package, ✉️ envelope, 💰 money bag, 💳 credit card,
    🛒 shopping trolley, 🔧 wrench, 🔍 magnifying glass search, ⏰ alarm clock, ⌛ hourglass, 🗑️ wastebasket`],
];
